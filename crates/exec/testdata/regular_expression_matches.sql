-- Which match a regular expression chooses, and how it is divided among the groups.
-- The longest of the matches that begin first.
SELECT substring('v1.25 final' FROM '[0-9]+|[0-9]+\.[0-9]+'), regexp_replace('into inn', 'in|into|inn', '#', 'g');
SELECT regexp_split_to_array('a<=b<c', '<|<='), regexp_count('aaaa', 'a|aa'), regexp_substr('xabcd', 'ab?|abc'), regexp_instr('xabcd', 'a|abc', 1, 1, 1);
SELECT regexp_split_to_table('1--2-3', '-|--');
SELECT regexp_matches('forty four', '(for|forty|four)', 'g');
-- The first quantifier decides for the whole pattern.
SELECT regexp_match('id=0427;', '(.*?)(\d+)'), regexp_match('id=0427;', '(.*)(\d+)'), regexp_match('id=0427;', '(?:(.*?)(\d+)){1,1}');
SELECT substring('<b>x</b>' FROM '<.+?>'), substring('aaa' FROM 'a+?|b'), substring('abb' FROM 'a{1}?b+'), substring('abb' FROM 'a{1,1}?b+');
-- Earlier groups choose first, and a repeated group keeps its last round.
SELECT regexp_match('abcd', '(a|ab)(c|bcd)(d*)'), regexp_match('aaa', '(a*)+'), regexp_match('aaa', '(a*)*'), regexp_match('b', '(a*)*'), regexp_match('b', '(a*?)*');
SELECT regexp_match('ab', '(?:(a)|(b))*'), regexp_match('abb', 'a?(?:ab)?(b*)'), regexp_match('aaaaa', '^(a{1,3}?){0,2}$'), regexp_match('a', '(a){0}a');
SELECT regexp_instr('abc', 'b', 1, 1, 0, '', 1), regexp_substr('abc', 'b', 1, 1, '', 1), regexp_substr('abc', '(b)', 1, 1, '', 2);
-- Back references and look-around.
SELECT regexp_match('abcabcab', '(.+)\1'), regexp_match('aaaaa', '^(a+?)\1*$'), regexp_match('b', '(a)?\1*b'), regexp_match('xx yy', '(?:(\w)\1 ?)+');
SELECT regexp_replace('a1b22', '(?<=[a-z]|2)\d|\d\d', '#', 'g'), regexp_replace('aaa', '(?<=a)a', 'b', 2, 0), regexp_instr('aa', '^a', 2);
SELECT regexp_count('x', '(y?)$|\1'), regexp_count('xx', '(y?)$|\1'), regexp_count('x', '(y)?$|\1?'), regexp_count('xy', '(y)?$|z\1');
-- SIMILAR TO.
SELECT substring('aabb' SIMILAR 'a*#"%#"b*' ESCAPE '#'), substring('abc' SIMILAR '#"(a|ab)#"%' ESCAPE '#');
SELECT '_' SIMILAR TO '[[:digit:]_]', '.' SIMILAR TO '[[:digit:]_]', '%' SIMILAR TO '[]%]', similar_to_escape('[^]%]_[[:alpha:]%]%');
-- Flavors and options.
SELECT p, regexp_match(E'a+b (c)\nAab{2} *d', p) FROM (VALUES ('(?b)a+b'), ('(?b)\(a\)\{1,\}b{2}'), ('(?b)*d$'), ('(?b)\<c\>'), ('(?b)(c)'), ('(?e)\d'), ('(?e)c)'),
  ('(?q)(c)'), ('***=a+'), ('***:(?i)AA'), ('(?x) a \+ # plus'), ('(?n)^A.*'), ('(?p)\(.*'), ('(?w)\).*?$'), ('(?n)\)\D'), ('(?n)\)[^x]'), ('a(?#none)+b'), ('\x41\141'),
  ('[[.space.][.asterisk.]]+'), ('[[=c=]-]'), ('b{'), ('\mc\M'), ('[[:<:]]d'), ('[\W\d]{3}')) AS t (p);
SELECT regexp_match('a+', 'a+', 'b'), regexp_match('a+', 'a+', 'q'), regexp_match('ab', 'a b', 'x');
-- Classes.
SELECT '٣' ~ '\d', '٣' ~ '\w', 'é' ~ '[[:alpha:]]', 'É' ~* '[à-ÿ]', '€' ~ '[[:punct:]]', U&'\00A0' ~ '\s', U&'\212A' ~* 'k', 'a<' ~ 'a\<', 'a' ~* '[[:upper:]]';
SELECT jsonb_path_query_array('["1", "٣"]', '$[*] ? (@ like_regex "\\d")');
-- Errors.
SELECT '' ~ '[a-c-e]';
SELECT '' ~ '[[:word]';
SELECT '' ~ '[[:words:]]';
SELECT '' ~ '[[.none.]]';
SELECT '' ~ 'a{2,1}';
SELECT '' ~ 'a{2';
SELECT '' ~ 'a**';
SELECT '' ~ '\q';
SELECT '' ~ '(?z)a';
SELECT '' ~ 'a)';
SELECT regexp_like('', 'a', 'qx');
SELECT regexp_like('', 'a', 'z');
-- Patterns that are drawn from a hash, each on several texts.
CREATE FUNCTION pick(seed text, options text[]) RETURNS text IMMUTABLE LANGUAGE sql AS $$ SELECT options[1 + get_byte(decode(md5(seed), 'hex'), 0) % cardinality(options)] $$;
CREATE FUNCTION drawn(seed text, depth int) RETURNS text IMMUTABLE LANGUAGE plpgsql AS $$ DECLARE made text := ''; BEGIN FOR i IN 1..2 LOOP made := made || CASE WHEN depth > 0 AND pick(seed || i || 'g', '{y,y,n}') = 'y' THEN '(' || drawn(seed || i, depth - 1) || ')' ELSE pick(seed || i || 'a', '{a,a,b,.,[ab]}') END || pick(seed || i || 'q', '{"","","",*,+,?,*?,+?,"{0,2}","{1,2}?","{2}"}') || CASE i WHEN 1 THEN pick(seed || 'o', '{"","",|}') ELSE '' END; END LOOP; RETURN made; END $$;
SELECT p, regexp_match('aabab', p), regexp_match('baaab', p), regexp_replace('abbaaba', p, '<\&>', 'g') FROM (SELECT n, drawn(n::text, 2) AS p FROM generate_series(1, 120) AS n OFFSET 0) AS t ORDER BY n;
