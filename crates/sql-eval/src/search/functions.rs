//! The SQL functions of text search. One function here serves all overloads of a name.

use std::borrow::Cow;

use datum::answer::Answer;
use datum::error::{Error, Result, invalid, sqlstate};
use datum::get;
use datum::interrupt::stoppable;
use datum::search::names::plain_name;
use datum::search::query::{Operator, TsQuery};
use datum::search::types::{query, vector};
use datum::search::vector::{Builder, TsVector, weight, weight_letter};
use datum::types::Type;
use datum::value::Datum;

use super::config::Config;
use super::definitions;
use super::dictionary::{Dictionary, Verdict};
use super::headline::{Options, headline};
use super::json::{self, Part};
use super::matching::matches;
use super::rank::{self, Weights};
use super::to_query;
use super::tokenizer::{KINDS, tokens};
use crate::expr::EvalContext;
use crate::functions::{arity, gather, object_named, scalars};

/// The OID of the only parser.
pub const PARSER_OID: u32 = 3722;

type Rows = Result<Vec<Vec<Datum>>>;

scalars! {
    #![stoppable]
    current_config[ctx]() => default_oid(ctx);
    match_vector(v: any, q: any) => Ok(matches(&vector(v)?, &query(q)?));
    match_query(q: any, v: any) => Ok(matches(&vector(v)?, &query(q)?));
    match_text[ctx](text: txt, q: any) => Ok(matches(&default_config(ctx)?.vector_of(text)?, &query(q)?));
    match_texts[ctx](text: txt, q: txt) => texts_match(default_config(ctx)?.as_ref(), text, q);
    length(v: any) => Ok(vector(v)?.lexemes.len() as i32);
    concat(a: any, b: any) => vector(a)?.concat(&vector(b)?);
    strip(v: any) => vector(v).map(stripped);
    set_weight(v: any, letter: txt) => with_weight(vector(v)?, letter, None);
    set_weight_of(v: any, letter: txt, words: arr) => with_weight(vector(v)?, letter, Some(&words.items));
    delete_one(v: any, word: any) => Ok(without(vector(v)?, std::slice::from_ref(word)));
    delete_all(v: any, words: arr) => Ok(without(vector(v)?, &words.items));
    filter(v: any, letters: arr) => filtered(vector(v)?, &letters.items);
    to_array(v: any) => Ok(Datum::array(Type::Text, vector(v)?.lexemes.iter().map(|l| Datum::text(&l.text)).collect()));
    from_array(words: arr) => of_words(&words.items);
    and(a: any, b: any) => query(a)?.join(Operator::And, &query(b)?);
    or(a: any, b: any) => query(a)?.join(Operator::Or, &query(b)?);
    not(q: any) => query(q)?.negated();
    phrase(a: any, b: any) => query(a)?.join(Operator::Phrase(1), &query(b)?);
    phrase_at(a: any, b: any, distance: int) => query(a)?.join(Operator::phrase(distance)?, &query(b)?);
    contains(a: any, b: any) => Ok(has_words_of(&query(a)?, &query(b)?));
    is_contained(a: any, b: any) => Ok(has_words_of(&query(b)?, &query(a)?));
    numnode(q: any) => Ok(query(q)?.nodes.len() as i32);
    querytree(q: any) => indexable_text(&query(q)?);
}

fn default_oid(ctx: &EvalContext<'_>) -> Result<Datum> {
    let name = ctx.session.setting("default_text_search_config");
    object_named(name.as_deref().unwrap_or("english"), Type::RegConfig, ctx.session)
}

fn default_config(ctx: &EvalContext<'_>) -> Result<Cow<'static, Config>> {
    definitions::config(get::oid(&default_oid(ctx)?)?, None, ctx.session)
}

/// The configuration, which is an optional first argument, and the other arguments.
fn configured<'a>(args: &'a [Datum], ctx: &EvalContext<'_>) -> Result<(Cow<'static, Config>, &'a [Datum])> {
    match definitions::split(args) {
        ([Datum::Oid(oid), rest @ ..], hidden) => Ok((definitions::config(*oid, hidden, ctx.session)?, rest)),
        _ => Ok((default_config(ctx)?, args)),
    }
}

pub(crate) fn to_tsvector(args: &[Datum], ctx: &EvalContext<'_>) -> Result<Datum> {
    match configured(args, ctx)? {
        (config, [Datum::Text(text)]) => stoppable(|| config.vector_of(text)).answer(),
        (config, [document]) => json::vector(&config, document, &[Part::String]).answer(),
        (config, [document, filter]) => {
            json::vector(&config, document, &json::wanted(get::jsonb(filter)?)?).answer()
        }
        _ => Err(arity("to_tsvector")),
    }
}

fn to_query(
    args: &[Datum],
    ctx: &EvalContext<'_>,
    parse: fn(&str, &Config) -> Result<TsQuery>,
) -> Result<Datum> {
    let (config, [text]) = configured(args, ctx)? else { return Err(arity("to_tsquery")) };
    parse(get::txt(text)?, &config).answer()
}

pub(crate) fn to_tsquery(args: &[Datum], ctx: &EvalContext<'_>) -> Result<Datum> {
    to_query(args, ctx, to_query::with_operators)
}

pub(crate) fn plainto_tsquery(args: &[Datum], ctx: &EvalContext<'_>) -> Result<Datum> {
    to_query(args, ctx, |text, config| to_query::plain(text, config, Operator::And))
}

pub(crate) fn phraseto_tsquery(args: &[Datum], ctx: &EvalContext<'_>) -> Result<Datum> {
    to_query(args, ctx, |text, config| to_query::plain(text, config, Operator::Phrase(1)))
}

pub(crate) fn websearch_to_tsquery(args: &[Datum], ctx: &EvalContext<'_>) -> Result<Datum> {
    to_query(args, ctx, to_query::web_search)
}

pub(crate) fn ts_headline(args: &[Datum], ctx: &EvalContext<'_>) -> Result<Datum> {
    let (config, [document, q, options @ ..]) = configured(args, ctx)? else {
        return Err(arity("ts_headline"));
    };
    let (q, options) = (query(q)?, Options::parse(options.first().map_or(Ok(""), get::txt)?)?);
    stoppable(|| match document {
        Datum::Text(text) => headline(&config, text, &q, &options).answer(),
        _ => json::map_strings(document, |text| headline(&config, text, &q, &options)),
    })?
}

pub(crate) fn ts_rank(args: &[Datum], _: &EvalContext<'_>) -> Result<Datum> {
    ranked(args, rank::rank)
}

pub(crate) fn ts_rank_cd(args: &[Datum], _: &EvalContext<'_>) -> Result<Datum> {
    ranked(args, rank::cover_density)
}

fn ranked(args: &[Datum], rank: fn(&Weights, &TsVector, &TsQuery, i32) -> Result<f32>) -> Result<Datum> {
    let (weights, args) = match args {
        [Datum::Array(given), rest @ ..] => (weights(&given.items)?, rest),
        _ => (rank::DEFAULT_WEIGHTS, args),
    };
    let [v, q, normalization @ ..] = args else { return Err(arity("ts_rank")) };
    let (vector, query, normalization) =
        (vector(v)?, query(q)?, normalization.first().map_or(Ok(0), get::i4)?);
    stoppable(|| rank(&weights, &vector, &query, normalization)).answer()
}

/// A negative factor means the default.
fn weights(given: &[Datum]) -> Result<Weights> {
    let mut weights = rank::DEFAULT_WEIGHTS;
    if given.len() < weights.len() {
        return Err(Error::new(sqlstate::ARRAY_SUBSCRIPT_ERROR, "array of weight is too short"));
    }
    if given.iter().any(Datum::is_null) {
        return Err(Error::new(sqlstate::NULL_VALUE_NOT_ALLOWED, "array of weight must not contain nulls"));
    }
    for (weight, given) in weights.iter_mut().zip(given) {
        match get::f4(given)? {
            given if given > 1.0 => return Err(invalid("weight out of range")),
            given if given >= 0.0 => *weight = given,
            _ => {}
        }
    }
    Ok(weights)
}

fn texts_match(config: &Config, text: &str, q: &str) -> Result<bool> {
    Ok(matches(&config.vector_of(text)?, &to_query::plain(q, config, Operator::And)?))
}

fn stripped(mut vector: TsVector) -> TsVector {
    vector.lexemes.iter_mut().for_each(|lexeme| lexeme.positions.clear());
    vector
}

fn set_of(words: &[Datum]) -> std::collections::BTreeSet<&str> {
    words.iter().filter_map(Datum::as_str).collect()
}

fn named_weight(letter: &str) -> Result<u8> {
    letter
        .chars()
        .next()
        .and_then(weight)
        .ok_or_else(|| invalid(format!("unrecognized weight: \"{letter}\"")))
}

fn with_weight(mut vector: TsVector, letter: &str, only: Option<&[Datum]>) -> Result<TsVector> {
    let (weight, only) = (named_weight(letter)?, only.map(set_of));
    for lexeme in &mut vector.lexemes {
        if only.as_ref().is_none_or(|only| only.contains(lexeme.text.as_str())) {
            lexeme.positions.iter_mut().for_each(|position| position.weight = weight);
        }
    }
    Ok(vector)
}

fn without(mut vector: TsVector, words: &[Datum]) -> TsVector {
    let words = set_of(words);
    vector.lexemes.retain(|lexeme| !words.contains(lexeme.text.as_str()));
    vector
}

fn null_in(what: &str) -> Error {
    Error::new(sqlstate::NULL_VALUE_NOT_ALLOWED, format!("{what} array may not contain nulls"))
}

fn filtered(mut vector: TsVector, letters: &[Datum]) -> Result<TsVector> {
    let mut kept = 0_u8;
    for letter in letters {
        kept |= 1 << named_weight(letter.as_str().ok_or_else(|| null_in("weight"))?)?;
    }
    vector.lexemes.retain_mut(|lexeme| {
        lexeme.positions.retain(|position| kept & (1 << position.weight) != 0);
        !lexeme.positions.is_empty()
    });
    Ok(vector)
}

fn of_words(words: &[Datum]) -> Result<TsVector> {
    let mut builder = Builder::default();
    for word in words {
        match word.as_str().ok_or_else(|| null_in("lexeme"))? {
            "" => {
                let message = "lexeme array may not contain empty strings";
                return Err(Error::new(sqlstate::ZERO_LENGTH_CHARACTER_STRING, message));
            }
            word => builder.add(word.to_owned(), [])?,
        }
    }
    Ok(builder.done())
}

fn has_words_of(all: &TsQuery, some: &TsQuery) -> bool {
    let all: std::collections::BTreeSet<&String> = all.words().map(|word| &word.text).collect();
    some.words().all(|word| all.contains(&word.text))
}

/// `T` if an index cannot help.
fn indexable_text(q: &TsQuery) -> Result<String> {
    let kept = q.indexable()?;
    Ok(if kept.nodes.is_empty() && !q.nodes.is_empty() { "T".to_owned() } else { kept.to_string() })
}

pub(crate) fn lexize(args: &[Datum], ctx: &EvalContext<'_>) -> Result<Datum> {
    let ([Datum::Oid(oid), word], hidden) = definitions::split(args) else { return Err(arity("ts_lexize")) };
    lexemes_of(&definitions::dictionary(*oid, hidden, ctx.session)?, get::txt(word)?).answer()
}

/// The array of a word's lexemes, if the dictionary knows the word.
fn lexemes_of(dictionary: &Dictionary, word: &str) -> Option<Datum> {
    let lexemes = match dictionary.judge(word) {
        Verdict::Lexeme(text) | Verdict::Replaced(text) => vec![Datum::text(text)],
        Verdict::StopWord => Vec::new(),
        Verdict::Unknown => return None,
    };
    Some(Datum::array(Type::Text, lexemes))
}

pub(crate) fn unnest(args: &[Datum], _: &EvalContext<'_>) -> Rows {
    let [v] = args else { return Err(arity("unnest")) };
    let row = |lexeme: datum::search::vector::Lexeme| {
        let array =
            |ty, items: Vec<Datum>| if items.is_empty() { Datum::Null } else { Datum::array(ty, items) };
        let positions = lexeme.positions.iter().map(|p| Datum::Int2(p.at as i16)).collect();
        let weights =
            lexeme.positions.iter().map(|p| Datum::text(weight_letter(p.weight).to_string())).collect();
        vec![Datum::text(&lexeme.text), array(Type::Int2, positions), array(Type::Text, weights)]
    };
    Ok(vector(v)?.lexemes.into_iter().map(row).collect())
}

fn check_parser(parser: &Datum) -> Result<()> {
    let name = match parser {
        Datum::Oid(PARSER_OID) => return Ok(()),
        Datum::Oid(oid) => oid.to_string(),
        name => plain_name(get::txt(name)?),
    };
    if name == "default" {
        return Ok(());
    }
    Err(Error::new(sqlstate::UNDEFINED_OBJECT, format!("text search parser \"{name}\" does not exist")))
}

/// The rows of `ts_token_type`.
pub(crate) fn ts_token_type(args: &[Datum], _: &EvalContext<'_>) -> Rows {
    args.iter().try_for_each(check_parser)?;
    Ok(KINDS
        .map(|(kind, alias, about)| vec![Datum::Int4(kind as i32), Datum::text(alias), Datum::text(about)])
        .into())
}

pub(crate) fn ts_parse(args: &[Datum], _: &EvalContext<'_>) -> Rows {
    let [parser, text] = args else { return Err(arity("ts_parse")) };
    check_parser(parser)?;
    let rows =
        gather(tokens(get::txt(text)?).map(|(kind, token)| [Datum::Int4(kind as i32), Datum::text(token)]))?;
    Ok(rows.into_iter().map(Vec::from).collect())
}

pub(crate) fn ts_debug(args: &[Datum], ctx: &EvalContext<'_>) -> Rows {
    let (config, [text]) = configured(args, ctx)? else { return Err(arity("ts_debug")) };
    let rows = gather(config.analyze(get::txt(text)?).map(|word| {
        let (_, alias, about) = KINDS[word.kind as usize - 1];
        let answer = |it: &Dictionary| Some((Datum::Oid(it.oid), lexemes_of(it, word.token)?));
        let (dictionary, lexemes) = config.dictionaries(word.kind).find_map(answer).unwrap_or_default();
        let all = Datum::array(
            Type::RegDictionary,
            config.dictionaries(word.kind).map(|it| Datum::Oid(it.oid)).collect(),
        );
        let [alias, about, token] = [alias, about, word.token].map(Datum::text);
        [alias, about, token, all, dictionary, lexemes]
    }))?;
    Ok(rows.into_iter().map(Vec::from).collect())
}
