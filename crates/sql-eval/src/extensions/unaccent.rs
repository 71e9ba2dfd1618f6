//! unaccent: removes accents from Latin and Greek letters, and replaces ligatures and signs by ASCII.
//!
//! Most results come from the decompositions of Unicode. The others are those of the Latin-ASCII transliteration of
//! Unicode's CLDR, as far as PostgreSQL 15 applies it.

use std::ops::RangeInclusive;
use std::sync::LazyLock;

use base::map::HashMap;
use datum::error::{Error, Result};
use datum::search::names::DICTIONARY_OID;
use unicode_normalization::char::decompose_compatible;

use crate::functions::scalars;

scalars! {
    unaccent(text: txt) => without_accents(text);
    unaccent_with(dictionary: oid, text: txt) => check_dictionary(dictionary).map(|()| without_accents(text));
}

fn check_dictionary(oid: u32) -> Result<()> {
    if oid == DICTIONARY_OID { Ok(()) } else { Err(Error::unsupported("unaccent with another dictionary")) }
}

pub(crate) fn without_accents(text: &str) -> String {
    static REPLACEMENTS: LazyLock<HashMap<char, &str>> = LazyLock::new(|| {
        REPLACED.iter().flat_map(|(all, plain)| all.chars().map(move |c| (c, *plain))).collect()
    });
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        if c.is_ascii() {
            out.push(c);
        } else if let Some(plain) = REPLACEMENTS.get(&c) {
            out.push_str(plain);
        } else if DECOMPOSED.iter().any(|range| range.contains(&u32::from(c))) {
            decompose_compatible(c, |part| out.extend(Some(part).filter(|part| !ACCENTS.contains(part))));
        } else {
            out.push(c);
        }
    }
    out
}

const ACCENTS: RangeInclusive<char> = '\u{300}'..='\u{362}';

/// Characters that are replaced by their decomposition without accents.
#[rustfmt::skip]
const DECOMPOSED: &[RangeInclusive<u32>] = &[
    0xC0..=0x1E1, 0x1E6..=0x1ED, 0x1F0..=0x1FB, 0x200..=0x233, 0x300..=0x362, 0x386..=0x386, 0x388..=0x3CE,
    0x401..=0x401, 0x451..=0x451, 0x1E00..=0x1E99, 0x1EA0..=0x1F70, 0x1F72..=0x1F72, 0x1F74..=0x1F74,
    0x1F76..=0x1F76, 0x1F78..=0x1F78, 0x1F7A..=0x1F7A, 0x1F7C..=0x1F7C, 0x1F80..=0x1FBA, 0x1FBC..=0x1FBC,
    0x1FC2..=0x1FC8, 0x1FCA..=0x1FCA, 0x1FCC..=0x1FCC, 0x1FD0..=0x1FD2, 0x1FD6..=0x1FDA, 0x1FE0..=0x1FE2,
    0x1FE4..=0x1FEA, 0x1FEC..=0x1FEC, 0x1FF2..=0x1FF8, 0x1FFA..=0x1FFA, 0x1FFC..=0x1FFC, 0x2024..=0x2026,
    0x203C..=0x203C, 0x2047..=0x2049, 0x2100..=0x2106, 0x2109..=0x210E, 0x2110..=0x211D, 0x2121..=0x2121,
    0x2124..=0x2124, 0x2128..=0x2128, 0x212C..=0x2134, 0x2139..=0x213B, 0x2145..=0x217F, 0x2474..=0x24B5,
    0x2A74..=0x2A76, 0x3371..=0x3377, 0x337A..=0x337A, 0x3380..=0x3381, 0x3383..=0x338B, 0x338E..=0x3394,
    0x3399..=0x339A, 0x339C..=0x339E, 0x33A9..=0x33AD, 0x33B0..=0x33B1, 0x33B3..=0x33B5, 0x33B7..=0x33BB,
    0x33BD..=0x33BF, 0x33C2..=0x33DD, 0xFB00..=0xFB06, 0xFE10..=0xFE16, 0xFE19..=0xFE30, 0xFE35..=0xFE38,
    0xFE47..=0xFE48, 0xFE50..=0xFE6B, 0xFF01..=0xFF5E, 0x1F100..=0x1F129,
];

/// Other characters, and their replacement.
#[rustfmt::skip]
const REPLACED: &[(&str, &str)] = &[
    ("\u{20dd}\u{20de}\u{20df}\u{20e0}\u{20e2}\u{20e3}\u{20e4}", ""), ("¡", "!"),
    ("ʺ\u{201c}\u{201d}\u{201f}\u{2033}\u{301d}\u{301e}", "\""),
    ("ʹʻʼʽˈ\u{2018}\u{2019}\u{201b}\u{2032}", "'"), ("ŉ", "'n"), ("\u{2985}\u{ff5f}", "(("), ("©", "(C)"),
    ("\u{2117}", "(P)"), ("®", "(R)"), ("\u{2986}\u{ff60}", "))"), ("×\u{204e}", "*"), ("˖", "+"),
    ("±", "+/-"), ("\u{201a}\u{3001}\u{fe11}\u{fe51}\u{ff64}", ","), ("\u{201e}", ",,"),
    ("\u{ad}˗\u{2010}\u{2011}\u{2012}\u{2013}\u{2014}\u{2015}\u{2212}\u{fe31}\u{fe32}\u{fe58}", "-"),
    ("\u{ffeb}", "->"), ("\u{3002}\u{fe12}\u{ff61}", "."), ("÷\u{2044}\u{2215}", "/"), ("\u{3007}", "0"),
    ("↉", "0/3"), ("⅟", "1/"), ("⅒", "1/10"), ("½", "1/2"), ("⅓", "1/3"), ("¼", "1/4"), ("⅕", "1/5"),
    ("⅙", "1/6"), ("⅐", "1/7"), ("⅛", "1/8"), ("⅑", "1/9"), ("⅔", "2/3"), ("⅖", "2/5"), ("¾", "3/4"),
    ("⅗", "3/5"), ("⅜", "3/8"), ("⅘", "4/5"), ("⅚", "5/6"), ("⅝", "5/8"), ("⅞", "7/8"), ("ː", ":"),
    ("˂\u{2039}\u{3008}\u{fe3f}", "<"), ("\u{ffe9}", "<-"), ("«\u{226a}\u{300a}\u{fe3d}", "<<"),
    ("˃\u{203a}\u{3009}\u{fe40}", ">"), ("»\u{226b}\u{300b}\u{fe3e}", ">>"), ("¿", "?"), ("Ⱥᴀ", "A"),
    ("\u{33df}", "A/m"), ("Ꜳ", "AA"), ("Æᴁ", "AE"), ("Ꜵ", "AO"), ("Ꜷ", "AU"), ("ꜸꜺ", "AV"), ("Ꜽ", "AY"),
    ("ƁƂɃʙᴃ", "B"), ("ƇȻᴄꞒ", "C"), ("\u{33c6}", "C/kg"), ("\u{20a0}", "CE"), ("\u{20a2}", "Cr"),
    ("ÐĐƉƊƋᴅᴆꝹ", "D"), ("ƐɆᴇ", "E"), ("ƑꜰꝻ", "F"), ("\u{20a3}", "Fr."), ("ƓǤɢʛꞠ", "G"), ("ĦʜⱧꞪ", "H"),
    ("ƖƗɪᵻ", "I"), ("Ɉᴊ", "J"), ("ƘᴋⱩꝀꝂꝄꞢ", "K"), ("ĿŁȽʟᴌⱠⱢꝆꝈ", "L"), ("\u{20a4}", "L."), ("Ỻ", "LL"),
    ("ᴍⱮ", "M"), ("ŊƝɴꞐꞤ", "N"), ("ØᴏꝊꝌ", "O"), ("Œɶ", "OE"), ("Ƣ", "OI"), ("Ꝏ", "OO"),
    ("Ƥᴘ\u{2118}ⱣꝐꝒꝔ", "P"), ("\u{20a7}", "Pts"), ("ꝖꝘ", "Q"), ("ɌʀⱤꝶꞦ", "R"), ("\u{20b9}", "Rs"),
    ("\u{211e}", "Rx"), ("ⱾꜱꞨ", "S"), ("ẞ", "SS"), ("ŦƬƮȾᴛꞆ", "T"), ("ÞꝤꝦ", "TH"), ("\u{20ba}", "TL"),
    ("Ʉᴜᵾ", "U"), ("ƲᴠỼꝞ", "V"), ("\u{33de}", "V/m"), ("Ꝡ", "VY"), ("ᴡⱲ", "W"), ("ƳɎʏỾ", "Y"), ("ƵȤᴢⱫⱿ", "Z"),
    ("\u{2045}\u{3014}\u{3018}\u{301a}\u{fe39}\u{fe5d}", "["), ("\u{2216}", "\\"),
    ("\u{2046}\u{3015}\u{3019}\u{301b}\u{fe3a}\u{fe5e}", "]"), ("˄ˆ", "^"), ("ˋ", "`"), ("ᶏẚⱥ", "a"),
    ("ꜳ", "aa"), ("æ", "ae"), ("ꜵ", "ao"), ("ꜷ", "au"), ("ꜹꜻ", "av"), ("ꜽ", "ay"), ("ƀƃɓᵬᶀ", "b"),
    ("ƈȼɕꞓ", "c"), ("ðđƌȡɖɗᵭᶁᶑꝱꝺ", "d"), ("ȸ", "db"), ("ʣʥ", "dz"), ("ɇɛᶒᶓⱸ", "e"), ("ƒᵮᶂꝼ", "f"),
    ("ǥɠɡᶃꞡ", "g"), ("ħɦɧⱨ", "h"), ("ƕ", "hv"), ("ıɨᶖ", "i"), ("ȷɉɟʝ", "j"), ("ƙᶄⱪꝁꝃꝅꞣ", "k"),
    ("ŀłƚȴɫɬɭᶅⱡꝇꝉꝲ", "l"), ("ỻ", "ll"), ("ʪ", "ls"), ("ʫ", "lz"), ("ɱᵯᶆꝳ", "m"), ("\u{33a7}", "m/s"),
    ("ŋƞȵɲɳᵰᶇꝴꞑꞥ", "n"), ("øⱺꝋꝍ", "o"), ("œ", "oe"), ("ƣ", "oi"), ("ꝏ", "oo"), ("ƥᵱᵽᶈꝑꝓꝕ", "p"),
    ("\u{33d7}", "pH"), ("ĸʠꝗꝙ", "q"), ("ȹ", "qp"), ("ɍɼɽɾᵲᵳᶉꝵꞧ", "r"), ("\u{33ae}", "rad/s"),
    ("ȿʂᵴᶊẜẝꞩ", "s"), ("ß", "ss"), ("ŧƫƭȶʈᵵⱦꝷꞇ", "t"), ("þᵺꝥꝧ", "th"), ("ʦ", "ts"), ("ʉᶙ", "u"), ("ᵫ", "ue"),
    ("ʋᶌỽⱱⱴꝟ", "v"), ("ꝡ", "vy"), ("ⱳ", "w"), ("ᶍℌ", "x"), ("ƴɏỿ", "y"), ("ƶȥɀʐʑᵶᶎⱬ", "z"), ("\u{2223}", "|"),
    ("\u{2016}\u{2225}", "||"), ("˜", "~"),
];
