-- The syntax for Unicode normalization, also in stored expressions.
SELECT length(normalize(U&'a\0308')), length(normalize('ä', NFD)), normalize('ﬁ', NFKC), normalize(NULL);
SELECT 'ä' IS NORMALIZED, 'ä' IS NFD NORMALIZED, 'ﬁ' IS NOT NFKD NORMALIZED, NULL IS NOT NORMALIZED;
SELECT normalize('a', 'NFC');
CREATE TABLE words (word text CHECK (word IS NFC NORMALIZED), plain text GENERATED ALWAYS AS (normalize(word, NFKD)) STORED);
INSERT INTO words VALUES ('ﬁn') RETURNING plain;
INSERT INTO words VALUES (U&'a\0308');
CREATE VIEW short_words AS SELECT normalize(word, NFKC) AS word FROM words WHERE word IS NORMALIZED;
SELECT * FROM short_words;
