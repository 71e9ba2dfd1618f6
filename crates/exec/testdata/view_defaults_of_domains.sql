-- INSERT into a view takes the default of a column's domain before that of the relation below.
CREATE DOMAIN level AS int DEFAULT 3;
CREATE DOMAIN amount AS int;
CREATE TABLE note (id int PRIMARY KEY, urgency level DEFAULT 4, size amount DEFAULT 1);
CREATE VIEW plain AS SELECT size, urgency, id FROM note;
CREATE VIEW narrow AS SELECT id FROM note;
CREATE VIEW near AS SELECT * FROM note;
CREATE VIEW far AS SELECT * FROM near;
ALTER VIEW near ALTER urgency SET DEFAULT 7;
INSERT INTO note (id) VALUES (1);
INSERT INTO plain (id) VALUES (2);
INSERT INTO plain VALUES (DEFAULT, DEFAULT, 3), (9, 9, 4);
INSERT INTO narrow VALUES (5);
INSERT INTO near (id) VALUES (6);
INSERT INTO far (id) SELECT 7;
SELECT * FROM note ORDER BY id;
