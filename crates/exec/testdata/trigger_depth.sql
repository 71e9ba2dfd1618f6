-- The action of a foreign key counts as a trigger. The AFTER triggers of its rows fire when it has ended.
CREATE TABLE folder (id int PRIMARY KEY);
CREATE TABLE file (id int PRIMARY KEY, folder int REFERENCES folder ON DELETE CASCADE ON UPDATE SET NULL);
CREATE TABLE page (file int REFERENCES file ON DELETE CASCADE);
CREATE FUNCTION tell() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE NOTICE '% % % on %: %', TG_WHEN, TG_OP, TG_LEVEL, TG_TABLE_NAME, pg_trigger_depth(); RETURN coalesce(NEW, OLD); END $$;
CREATE TRIGGER a BEFORE UPDATE OR DELETE ON file FOR EACH ROW EXECUTE FUNCTION tell();
CREATE TRIGGER b AFTER UPDATE OR DELETE ON file FOR EACH ROW EXECUTE FUNCTION tell();
CREATE TRIGGER c BEFORE DELETE ON page FOR EACH ROW WHEN (pg_trigger_depth() = 1) EXECUTE FUNCTION tell();
INSERT INTO folder VALUES (1), (2);
INSERT INTO file VALUES (1, 1), (2, 2);
INSERT INTO page VALUES (1), (2);
DELETE FROM folder WHERE id = 1;
UPDATE folder SET id = 3;
DELETE FROM page;
DELETE FROM file;
SELECT pg_trigger_depth();
-- Row constructors in WHEN compare field by field, so a NULL leaves the condition unknown. Whole rows do not.
CREATE TABLE draft (id int, title text);
CREATE FUNCTION fired() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE NOTICE '%', TG_NAME; RETURN NULL; END $$;
CREATE TRIGGER fields AFTER UPDATE ON draft FOR EACH ROW WHEN (ROW(OLD.*) <> ROW(NEW.*)) EXECUTE FUNCTION fired();
CREATE TRIGGER whole AFTER UPDATE ON draft FOR EACH ROW WHEN (OLD <> NEW) EXECUTE FUNCTION fired();
INSERT INTO draft VALUES (1, NULL);
UPDATE draft SET title = 'a';
UPDATE draft SET title = 'b';
