-- Regular expressions with look-around and back references.
SELECT 'price: 42' ~ '(?<=: )\d+', 'price: 42' ~ '(?<!: )42', 'ab' ~ 'a(?=b)', 'ab' !~ 'a(?!b)', 'AB' ~* 'a(?=b)';
SELECT regexp_replace('1234567', '(\d)(?=(\d{3})+$)', '\1,', 'g');
SELECT regexp_match('xay', '(?<=(x))(a)(?=(y))');
SELECT regexp_split_to_array('oneTwoThree', '(?=[A-Z])');
SELECT regexp_matches('it is is so so', '\m(\w+) \1\M', 'g');
SELECT 'abab' ~ '^(ab)\1$', 'abAB' ~ '^(ab)\1$', 'abAB' ~* '^(ab)\1$', 'aaa' ~ '^(a)\1{2}$';
SELECT regexp_count('a1 b2 c', '[a-z](?=\d)'), regexp_instr('a1 b2 c', '(?<=\s)\w', 1, 2), regexp_substr('a1 b2', '(?<=b)\d'), substring('k=v' FROM '(?<==).*');
SELECT 'Passw0rd' ~ '^(?=.*[[:upper:]])(?=.*[[:digit:]])(?!.*[[:space:][:punct:]]).{8,}$';
SELECT E'a\nb' ~ '(?n)(?<=^)b$', E'a\nb' ~ 'a(?=.b)', 'aab' ~ '(?<=a+)b', 'A' ~ '\101';
SELECT 'a' ~ '(a)\2';
SELECT 'a' ~ '(a\1)';
SELECT 'aa' ~ '(a)(?=\1)';
SELECT 'a' ~ 'a(?=b)*';
SELECT 'a' ~ 'a(?=b';
