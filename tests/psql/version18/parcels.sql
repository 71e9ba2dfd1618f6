-- Stored expressions and queries in the SQL of PostgreSQL 16 to 18.
CREATE DOMAIN grams AS int CHECK (VALUE BETWEEN 1 AND 30_000);
CREATE TABLE parcel (
    id uuid PRIMARY KEY DEFAULT uuidv7(),
    doc jsonb CHECK (JSON_EXISTS(doc, '$.kg ? (@.number() > $least)' PASSING 0 AS least)),
    note text DEFAULT JSON_OBJECT('fragile': false RETURNING text) CHECK (note IS JSON OBJECT WITH UNIQUE KEYS),
    kg numeric(4, 1) GENERATED ALWAYS AS (JSON_VALUE(doc, '$.kg' RETURNING numeric(4, 1))) STORED,
    tags jsonb GENERATED ALWAYS AS (JSON_QUERY(doc, '$.tags[*]' WITH WRAPPER EMPTY ON EMPTY)) VIRTUAL,
    keep interval DEFAULT 'infinity',
    sent timestamp DEFAULT (now() AT LOCAL),
    sender text DEFAULT SYSTEM_USER
);
CREATE INDEX ON parcel (JSON_VALUE(doc, '$.code' DEFAULT 'none' ON EMPTY), crc32(kg::int::bytea));
INSERT INTO parcel (doc) VALUES ('{"kg": 1.5, "tags": ["a"], "items": [{"weight": 5, "parts": [1, 2]}]}');

CREATE VIEW item AS
SELECT p.id, t.* FROM parcel p, JSON_TABLE(p.doc, '$.items[*]' PASSING p.kg AS kg COLUMNS (
    n FOR ORDINALITY,
    weight grams DEFAULT 1 ON ERROR,
    label text FORMAT JSON OMIT QUOTES,
    has_parts boolean EXISTS PATH '$.parts',
    NESTED '$.parts[*]' COLUMNS (part jsonb PATH '$')) ERROR ON ERROR) t;
CREATE VIEW summary AS
SELECT any_value(kg), JSON_ARRAYAGG(kg ORDER BY id NULL ON NULL) FILTER (WHERE note IS NOT JSON ARRAY),
       JSON_OBJECTAGG(id: note FORMAT JSON ABSENT ON NULL WITH UNIQUE RETURNING jsonb)
FROM (SELECT * FROM parcel);
CREATE VIEW forms AS
SELECT JSON(note), JSON_SCALAR(kg), JSON_SERIALIZE(note RETURNING bytea), JSON_ARRAY(kg, 'x'), JSON_OBJECT(),
       JSON_EXISTS(doc, '$.a'), JSON_VALUE(doc, '$.a'), JSON_ARRAY(SELECT 1 AS one) AS ones, sent AT LOCAL
FROM parcel;
CREATE FUNCTION code(doc jsonb) RETURNS text RETURN casefold(JSON_VALUE(doc, '$.code'));
CREATE POLICY visible ON parcel USING (JSON_VALUE(doc, '$.public' RETURNING boolean));
