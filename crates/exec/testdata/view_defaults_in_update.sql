-- UPDATE takes only the defaults of the view that it names.
CREATE DOMAIN level AS int DEFAULT 3;
CREATE TABLE note (id int PRIMARY KEY, origin text DEFAULT 'table', size int DEFAULT 1, urgency level DEFAULT 4);
CREATE VIEW near AS SELECT size, origin, urgency, id FROM note;
CREATE VIEW far AS SELECT * FROM near;
ALTER VIEW near ALTER origin SET DEFAULT 'near';
ALTER VIEW far ALTER size SET DEFAULT 2;
INSERT INTO note (id) VALUES (1), (2), (3);
UPDATE near SET origin = DEFAULT, size = DEFAULT, urgency = DEFAULT WHERE id = 1;
UPDATE far SET (origin, size) = (DEFAULT, DEFAULT) WHERE id = 2;
INSERT INTO near (id) VALUES (3) ON CONFLICT (id) DO UPDATE SET size = DEFAULT;
SELECT * FROM note ORDER BY id;
