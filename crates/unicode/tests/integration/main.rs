//! Examples of each rule. `sql-eval` checks the results of SQL functions for each character.

#[test]
fn what_unicode_18_has_added_is_unknown() {
    assert_eq!(unicode::to_uppercase("ɷ"), "ɷ");
    assert_eq!(unicode::to_lowercase("\u{a7dd}"), "\u{a7dd}");
    assert!(!unicode::is_alphabetic('\u{3d000}'));
    // This ideograph is new in Unicode 17.
    assert!(unicode::is_alphabetic('\u{323b0}'));
}

#[test]
fn a_character_can_become_several() {
    assert_eq!(unicode::to_uppercase("Straße ﬃ ĀāĂă"), "STRASSE FFI ĀĀĂĂ");
    assert_eq!(unicode::to_lowercase("İÄ ĀāĂă"), "i\u{307}ä āāăă");
    assert_eq!(['ß', 'ä'].map(unicode::upper_char), ['ß', 'Ä']);
    assert_eq!(['İ', 'Ä'].map(unicode::lower_char), ['İ', 'ä']);
}

#[test]
fn only_a_sigma_at_the_end_of_a_word_is_final() {
    assert_eq!(unicode::to_lowercase("ΣΟΦΟΣ Σ ΑΣ'Α Α'Σ'"), "σοφος σ ασ'α α'ς'");
}

#[test]
fn characters_have_their_classes() {
    let classes = [unicode::is_alphabetic, unicode::is_numeric, unicode::is_lowercase, unicode::is_uppercase];
    let of = |c| classes.map(|class| u8::from(class(c)));
    assert_eq!(of('я'), [1, 0, 1, 0]);
    assert_eq!(of('Ⅷ'), [1, 1, 0, 1]);
    assert_eq!(of('½'), [0, 1, 0, 0]);
    assert_eq!(of(char::MAX), [0; 4]);
}
