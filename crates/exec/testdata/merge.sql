-- MERGE: each row of the source changes at most one row of the target.
CREATE TABLE stock (item text PRIMARY KEY, amount int NOT NULL CHECK (amount >= 0), note text DEFAULT 'new');
CREATE TABLE delivery (item text, amount int);
INSERT INTO stock VALUES ('apple', 5, 'old'), ('pear', 2, 'old'), ('plum', 1, 'old');
INSERT INTO delivery VALUES ('apple', 3), ('pear', -2), ('fig', 7), ('kiwi', 0);
MERGE INTO stock s USING delivery d ON s.item = d.item
  WHEN MATCHED AND s.amount + d.amount = 0 THEN DELETE
  WHEN MATCHED THEN UPDATE SET amount = s.amount + d.amount, note = 'more'
  WHEN NOT MATCHED AND d.amount > 0 THEN INSERT (item, amount) VALUES (d.item, d.amount)
  WHEN NOT MATCHED THEN DO NOTHING;
SELECT * FROM stock ORDER BY item;
MERGE INTO stock USING (VALUES ('apple', 100), ('lime', 4)) AS v (item, n) ON stock.item = v.item
  WHEN NOT MATCHED THEN INSERT VALUES (v.item, v.n, DEFAULT)
  WHEN MATCHED THEN DO NOTHING;
SELECT * FROM stock ORDER BY item;
WITH more AS (SELECT item, amount * 2 AS twice FROM stock WHERE amount > 4)
MERGE INTO stock AS t USING more ON t.item = more.item WHEN MATCHED THEN UPDATE SET (amount, note) = (twice, upper(note));
SELECT * FROM stock ORDER BY item;
MERGE INTO stock s USING delivery d ON s.item = d.item
  WHEN MATCHED THEN UPDATE SET amount = (SELECT max(x.amount) FROM delivery x WHERE x.item <> s.item);
SELECT * FROM stock ORDER BY item;
-- A row cannot be changed twice.
INSERT INTO delivery VALUES ('apple', 1);
MERGE INTO stock s USING delivery d ON s.item = d.item WHEN MATCHED THEN UPDATE SET amount = d.amount;
MERGE INTO stock s USING delivery d ON s.item = d.item WHEN MATCHED AND d.amount = 1 THEN UPDATE SET amount = d.amount;
MERGE INTO stock s USING (VALUES ('date'), ('date')) v (item) ON s.item = v.item WHEN NOT MATCHED THEN INSERT VALUES (v.item, 1);
MERGE INTO stock s USING delivery d ON s.item = d.item WHEN MATCHED THEN UPDATE SET amount = -1;
-- The names that each clause can refer to.
MERGE INTO stock s USING delivery d
  ON s.item = d.item
  WHEN NOT MATCHED
  THEN INSERT VALUES (s.item, 1);
MERGE INTO stock s USING delivery d
  ON s.item = d.item
  WHEN NOT MATCHED AND s.amount > 1
  THEN DO NOTHING;
MERGE INTO stock USING stock ON true WHEN MATCHED THEN DELETE;
MERGE INTO stock s USING delivery d
  ON s.item = d.item
  WHEN MATCHED
  THEN UPDATE SET nothing = 1;
MERGE INTO stock s USING delivery d
  ON s.item = d.item
  WHEN MATCHED
  THEN DO NOTHING WHEN MATCHED
  THEN DELETE;
MERGE INTO stock s USING delivery d
  ON s.item = d.item
  WHEN NOT MATCHED
  THEN INSERT (item, amount) VALUES (d.item);
MERGE INTO stock s USING delivery d
  ON s.item = d.item
  WHEN NOT MATCHED
  THEN INSERT (item) VALUES (d.item, d.amount);
MERGE INTO stock s USING delivery d
  ON s.item = d.item
  WHEN NOT MATCHED
  THEN UPDATE SET amount = 1;
MERGE INTO stock s USING delivery d
  ON s.item = d.item
  WHEN MATCHED
  THEN INSERT VALUES (d.item, 1);
MERGE INTO missing
  USING delivery d ON true WHEN MATCHED THEN DELETE;
-- Identity, generated columns, foreign keys.
CREATE TABLE person (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, name text UNIQUE, loud text GENERATED ALWAYS AS (upper(name)) STORED);
CREATE TABLE pet (owner int REFERENCES person, name text);
MERGE INTO person p USING (VALUES ('ann'), ('bob')) n (name) ON p.name = n.name WHEN NOT MATCHED THEN INSERT (name) VALUES (n.name);
MERGE INTO person p USING (VALUES (7, 'eve')) n (id, name) ON p.name = n.name WHEN NOT MATCHED THEN INSERT VALUES (n.id, n.name);
MERGE INTO person p USING (VALUES (7, 'eve')) n (id, name) ON p.name = n.name WHEN NOT MATCHED THEN INSERT (id, name) OVERRIDING SYSTEM VALUE VALUES (n.id, n.name);
MERGE INTO person p USING (VALUES ('ann')) n (name) ON p.name = n.name WHEN MATCHED THEN UPDATE SET name = 'anna' WHEN NOT MATCHED THEN INSERT DEFAULT VALUES;
SELECT * FROM person ORDER BY id;
MERGE INTO pet USING (VALUES (1, 'rex'), (99, 'cat')) v (owner, name) ON false WHEN NOT MATCHED THEN INSERT VALUES (v.owner, v.name);
INSERT INTO pet VALUES (1, 'rex');
MERGE INTO person p USING pet ON pet.owner = p.id WHEN MATCHED THEN DELETE;
MERGE INTO pet USING person p ON pet.owner = p.id WHEN MATCHED THEN DELETE WHEN NOT MATCHED THEN INSERT VALUES (p.id, 'of ' || p.name);
SELECT * FROM pet ORDER BY owner;
PREPARE m (text, int) AS MERGE INTO stock s USING (SELECT $1 AS item, $2 AS n) v ON s.item = v.item WHEN MATCHED THEN UPDATE SET amount = v.n WHEN NOT MATCHED THEN INSERT VALUES (v.item, v.n);
EXECUTE m ('fig', 1);
EXECUTE m ('yam', 2);
SELECT * FROM stock ORDER BY item;
-- A row that a WITH of the statement has changed is not changed again.
CREATE TABLE once (id int PRIMARY KEY, v int UNIQUE);
INSERT INTO once VALUES (1, 0);
WITH a AS (UPDATE once SET v = 7 RETURNING *) MERGE INTO once USING a ON once.id = a.id WHEN MATCHED THEN DELETE;
WITH a AS (DELETE FROM once RETURNING *) MERGE INTO once USING a ON once.id = a.id WHEN MATCHED THEN UPDATE SET v = 8;
CREATE FUNCTION pass_row() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
CREATE TRIGGER pass BEFORE UPDATE ON once FOR EACH ROW EXECUTE FUNCTION pass_row();
WITH a AS (UPDATE once SET v = 7 RETURNING *) MERGE INTO once USING a ON once.id = a.id WHEN MATCHED THEN UPDATE SET v = 8;
DROP TRIGGER pass ON once;
INSERT INTO once VALUES (1, 1), (2, 2) ON CONFLICT (id) DO UPDATE SET id = 2;
SELECT * FROM once;
