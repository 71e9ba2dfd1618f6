-- The order of triggers, and what they see.
CREATE FUNCTION tell() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE NOTICE '% % % % on %: % -> %', TG_NAME, TG_WHEN, TG_LEVEL, TG_OP, TG_TABLE_NAME, OLD, NEW; IF TG_LEVEL = 'STATEMENT' THEN RETURN NULL; ELSIF TG_OP = 'DELETE' THEN RETURN OLD; END IF; RETURN NEW; END $$;
CREATE TABLE t (id int PRIMARY KEY, v int CHECK (v < 1000), twice int GENERATED ALWAYS AS (v * 2) STORED);
CREATE TRIGGER bs BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON t EXECUTE FUNCTION tell();
CREATE TRIGGER br BEFORE INSERT OR UPDATE OR DELETE ON t FOR EACH ROW EXECUTE FUNCTION tell();
CREATE TRIGGER ar AFTER INSERT OR UPDATE OR DELETE ON t FOR EACH ROW EXECUTE PROCEDURE tell();
CREATE TRIGGER "as" AFTER INSERT OR UPDATE OR DELETE OR TRUNCATE ON t FOR STATEMENT EXECUTE FUNCTION tell();
INSERT INTO t VALUES (1, 1), (2, 2) RETURNING *;
INSERT INTO t VALUES (3, 3);
UPDATE t SET v = 4 WHERE id = 3;
DELETE FROM t WHERE id = 3;
DELETE FROM t WHERE false;
INSERT INTO t VALUES (2, 5), (3, 3) ON CONFLICT (id) DO UPDATE SET v = excluded.twice;
INSERT INTO t VALUES (2, 5) ON CONFLICT DO NOTHING;
MERGE INTO t USING (VALUES (1), (2), (4)) s (id) ON s.id = t.id WHEN MATCHED AND t.id = 1 THEN DELETE WHEN MATCHED THEN UPDATE SET v = 0 WHEN NOT MATCHED THEN INSERT VALUES (s.id, 4);
WITH gone AS (DELETE FROM t WHERE id = 4 RETURNING id) SELECT * FROM gone;
COPY t FROM STDIN;
7	7
\.
TRUNCATE t;
DROP TRIGGER bs ON t;
DROP TRIGGER "as" ON t;
DROP TRIGGER br ON t;
-- BEFORE triggers change or skip rows. Checks and generated columns see the result.
CREATE FUNCTION scale() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN IF NEW.v < 0 THEN RETURN NULL; END IF; NEW.v := NEW.v * TG_ARGV[0]::int; RETURN NEW; END $$;
CREATE TRIGGER scale BEFORE INSERT OR UPDATE ON t FOR EACH ROW EXECUTE FUNCTION scale(10);
INSERT INTO t VALUES (1, 1), (2, -1), (3, 3) RETURNING *;
UPDATE t SET v = 100 WHERE id = 1;
UPDATE t SET v = -1;
CREATE OR REPLACE TRIGGER scale BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION scale('0');
INSERT INTO t VALUES (4, 5000) RETURNING *;
-- WHEN and UPDATE OF
DROP TRIGGER ar ON t;
CREATE TRIGGER changed AFTER UPDATE ON t FOR EACH ROW WHEN (OLD.* IS DISTINCT FROM NEW.*) EXECUTE FUNCTION tell();
CREATE TRIGGER grown AFTER UPDATE OF v ON t FOR EACH ROW WHEN (NEW.v > OLD.v + 5) EXECUTE FUNCTION tell();
CREATE TRIGGER of_twice AFTER UPDATE OF twice ON t EXECUTE FUNCTION tell();
UPDATE t SET v = greatest(v, 12);
ALTER TABLE t ADD note text;
UPDATE t SET note = 'n' WHERE id = 1;
ALTER TABLE t RENAME v TO value;
ALTER TRIGGER grown ON t RENAME TO bigger;
COMMENT ON TRIGGER bigger ON t IS 'more than five';
SELECT tgname, tgtype, tgenabled, tgnargs, tgattr, tgargs, obj_description(oid, 'pg_trigger'), pg_get_triggerdef(oid), pg_get_triggerdef(oid, true) FROM pg_trigger WHERE tgrelid = 't'::regclass ORDER BY 1;
SELECT trigger_name, event_manipulation, action_order, action_condition, action_statement, action_orientation, action_timing FROM information_schema.triggers ORDER BY 1, 2;
SELECT trigger_name, event_object_column FROM information_schema.triggered_update_columns ORDER BY 1;
SELECT relhastriggers FROM pg_class WHERE relname = 't';
-- Dependencies
ALTER TABLE t DROP twice;
ALTER TABLE t DROP twice CASCADE;
ALTER TABLE t ALTER value TYPE bigint;
DROP FUNCTION scale();
DROP FUNCTION scale() CASCADE;
CREATE TYPE mood AS ENUM ('glad');
CREATE TRIGGER moody AFTER UPDATE ON t FOR EACH ROW WHEN (NEW.note::mood = 'glad') EXECUTE FUNCTION tell();
DROP TYPE mood;
DROP TYPE mood CASCADE;
SELECT tgname FROM pg_trigger WHERE tgrelid = 't'::regclass ORDER BY 1;
-- ENABLE, DISABLE, session_replication_role
ALTER TABLE t DISABLE TRIGGER USER, ENABLE REPLICA TRIGGER changed;
UPDATE t SET value = 100 WHERE id = 1;
SET session_replication_role = replica;
UPDATE t SET value = 200 WHERE id = 1;
ALTER TABLE t ENABLE ALWAYS TRIGGER bigger, ENABLE TRIGGER changed;
UPDATE t SET value = 300 WHERE id = 1;
RESET session_replication_role;
ALTER TABLE t DISABLE TRIGGER missing;
-- Actions of foreign keys, and transition tables
CREATE TABLE parent (id int PRIMARY KEY);
CREATE TABLE child (id int PRIMARY KEY, parent int REFERENCES parent ON DELETE CASCADE ON UPDATE CASCADE);
INSERT INTO parent VALUES (1), (2), (3);
INSERT INTO child VALUES (1, 1), (2, 1), (3, 2), (4, 3);
CREATE FUNCTION list_rows() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE NOTICE '%: %', TG_NAME, (SELECT string_agg(r::text, ' ' ORDER BY r.id) FROM changes r); RETURN NULL; END $$;
CREATE TRIGGER bs BEFORE UPDATE OR DELETE ON child EXECUTE FUNCTION tell();
CREATE TRIGGER br BEFORE DELETE ON child FOR EACH ROW EXECUTE FUNCTION tell();
CREATE TRIGGER ar AFTER UPDATE OF parent OR DELETE ON child FOR EACH ROW EXECUTE FUNCTION tell();
CREATE TRIGGER deleted AFTER DELETE ON child REFERENCING OLD TABLE AS changes EXECUTE FUNCTION list_rows();
CREATE TRIGGER updated AFTER UPDATE ON child REFERENCING OLD TABLE earlier NEW TABLE changes FOR EACH ROW EXECUTE FUNCTION list_rows();
UPDATE parent SET id = 30 WHERE id = 3;
CREATE TRIGGER ar AFTER DELETE ON parent FOR EACH ROW EXECUTE FUNCTION tell();
DELETE FROM parent WHERE id < 3;
DELETE FROM child WHERE false;
ALTER TABLE child DISABLE TRIGGER ALL;
INSERT INTO child VALUES (5, 99);
ALTER TABLE child ENABLE TRIGGER ALL;
INSERT INTO child VALUES (6, 99);
SET session_replication_role = replica;
DELETE FROM parent;
RESET session_replication_role;
SELECT * FROM child ORDER BY id;
-- A trigger can add the row that a foreign key needs.
CREATE FUNCTION adopt() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO parent VALUES (NEW.parent) ON CONFLICT DO NOTHING; RETURN NEW; END $$;
CREATE TRIGGER adopt AFTER INSERT ON child FOR EACH ROW EXECUTE FUNCTION adopt();
INSERT INTO child VALUES (7, 7);
ALTER TRIGGER adopt ON child RENAME TO "Adopt";
INSERT INTO child VALUES (7, 7);
-- A row that a trigger has changed is not written again.
CREATE TABLE chain (id int PRIMARY KEY, v int UNIQUE);
INSERT INTO chain VALUES (1, 1), (2, 2), (3, 3);
CREATE FUNCTION touch_next() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE NOTICE 'depth %', pg_trigger_depth(); UPDATE chain SET v = v + 10 WHERE id = OLD.id + 1; RETURN coalesce(NEW, OLD); END $$;
CREATE TRIGGER touch BEFORE UPDATE OR DELETE ON chain FOR EACH ROW EXECUTE FUNCTION touch_next();
UPDATE chain SET v = -v;
DELETE FROM chain;
UPDATE chain SET v = 0 WHERE id = 1;
SELECT v, pg_trigger_depth() FROM chain WHERE v >= 0 ORDER BY v;
DROP TRIGGER touch ON chain;
CREATE FUNCTION bump(k int) RETURNS int LANGUAGE plpgsql AS $$ BEGIN UPDATE chain SET v = v + 100 WHERE id = k; RETURN k; END $$;
UPDATE chain SET v = bump(id) WHERE id = 1;
CREATE TRIGGER quiet BEFORE UPDATE ON chain FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger();
UPDATE chain SET v = least(v, 12);
-- Constraint triggers
CREATE TABLE entry (account int, amount int);
CREATE FUNCTION balanced() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE NOTICE 'checks %', NEW; IF (SELECT sum(amount) FROM entry) <> 0 THEN RAISE EXCEPTION 'not balanced'; END IF; RETURN NULL; END $$;
CREATE CONSTRAINT TRIGGER balanced AFTER INSERT ON entry DEFERRABLE INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION balanced();
BEGIN;
INSERT INTO entry VALUES (1, 5);
SAVEPOINT s;
INSERT INTO entry VALUES (9, 9);
TRUNCATE entry;
ROLLBACK TO s;
INSERT INTO entry VALUES (2, -5);
COMMIT;
INSERT INTO entry VALUES (3, 1);
BEGIN;
INSERT INTO entry VALUES (3, 0);
SET CONSTRAINTS balanced IMMEDIATE;
INSERT INTO entry VALUES (4, 1);
ROLLBACK;
SELECT contype, pg_get_constraintdef(c.oid), pg_get_triggerdef(t.oid) FROM pg_constraint c JOIN pg_trigger t ON tgconstraint = c.oid WHERE conname = 'balanced';
-- INSTEAD OF
CREATE VIEW totals AS SELECT account, sum(amount)::int AS amount FROM entry GROUP BY account;
CREATE FUNCTION book() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN IF TG_OP = 'DELETE' THEN DELETE FROM entry WHERE account = OLD.account; RETURN OLD; END IF; IF NEW.amount IS NULL THEN RETURN NULL; END IF; INSERT INTO entry VALUES (NEW.account, NEW.amount - coalesce(OLD.amount, 0)); NEW.amount := -NEW.amount; RETURN NEW; END $$;
DROP TRIGGER balanced ON entry;
CREATE TRIGGER book INSTEAD OF INSERT OR UPDATE OR DELETE ON totals FOR EACH ROW EXECUTE FUNCTION book();
CREATE TRIGGER "as" AFTER UPDATE ON totals EXECUTE FUNCTION tell();
INSERT INTO totals VALUES (3, 3), (4, NULL) RETURNING *;
UPDATE totals SET amount = amount + 1 WHERE account = 1 RETURNING *;
DELETE FROM totals WHERE amount < 0 RETURNING *;
COPY totals FROM STDIN;
5	5
\.
CREATE VIEW debts AS SELECT * FROM totals WHERE amount < 0 WITH CHECK OPTION;
INSERT INTO debts VALUES (6, 6);
INSERT INTO debts VALUES (7, -7);
SELECT * FROM totals ORDER BY 1;
-- Policies see the row after BEFORE triggers. CREATE TRIGGER needs the privilege TRIGGER.
CREATE TABLE note (id int PRIMARY KEY, author text);
CREATE FUNCTION sign() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.author := CASE WHEN NEW.id < 10 THEN current_user ELSE 'other' END; RETURN NEW; END $$;
CREATE TRIGGER sign BEFORE INSERT OR UPDATE ON note FOR EACH ROW EXECUTE FUNCTION public.sign();
ALTER TABLE note ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON note USING (author = current_user);
INSERT INTO note VALUES (2);
DROP ROLE IF EXISTS trigger_writer;
CREATE ROLE trigger_writer;
GRANT SELECT, INSERT, UPDATE ON note TO trigger_writer;
SET ROLE trigger_writer;
INSERT INTO note VALUES (1, 'other') RETURNING *;
INSERT INTO note VALUES (10, 'trigger_writer');
UPDATE note SET id = 10;
INSERT INTO note VALUES (1) ON CONFLICT (id) DO UPDATE SET id = 10;
INSERT INTO note VALUES (2) ON CONFLICT (id) DO UPDATE SET id = 3;
MERGE INTO note USING (VALUES (11)) s (id) ON s.id = note.id WHEN NOT MATCHED THEN INSERT VALUES (s.id, 'trigger_writer');
CREATE TRIGGER mine AFTER INSERT ON note EXECUTE FUNCTION tell();
DROP TRIGGER sign ON note;
RESET ROLE;
DROP TABLE note;
DROP ROLE trigger_writer;
-- Definitions that are refused
CREATE TRIGGER bad INSTEAD OF INSERT ON t FOR EACH ROW EXECUTE FUNCTION tell();
CREATE TRIGGER bad BEFORE INSERT ON totals FOR EACH ROW EXECUTE FUNCTION tell();
CREATE TRIGGER bad AFTER TRUNCATE ON t FOR EACH ROW EXECUTE FUNCTION tell();
CREATE TRIGGER bad AFTER INSERT ON t FOR EACH ROW
    WHEN (OLD.id > 0) EXECUTE FUNCTION tell();
CREATE TRIGGER bad AFTER INSERT ON t
    WHEN (NEW.id > 0) EXECUTE FUNCTION tell();
CREATE TRIGGER bad AFTER INSERT ON t FOR EACH ROW
    WHEN (EXISTS (SELECT)) EXECUTE FUNCTION tell();
CREATE TRIGGER bad AFTER INSERT OR DELETE ON t REFERENCING NEW TABLE n EXECUTE FUNCTION tell();
CREATE TRIGGER bad AFTER INSERT ON t REFERENCING OLD TABLE o EXECUTE FUNCTION tell();
CREATE TRIGGER bad AFTER UPDATE OF missing ON t EXECUTE FUNCTION tell();
CREATE TRIGGER bad AFTER INSERT ON t EXECUTE FUNCTION missing();
CREATE TRIGGER changed AFTER INSERT ON t EXECUTE FUNCTION tell();
DROP TRIGGER missing ON t;
DROP TRIGGER IF EXISTS missing ON t;
DROP TRIGGER IF EXISTS missing ON missing;
-- A WITH query over a transition table, before each kind of statement.
CREATE TABLE bin (id int PRIMARY KEY, filled int DEFAULT 0);
CREATE TABLE drop_off (bin int);
INSERT INTO bin VALUES (1), (2), (3);
CREATE FUNCTION fill_bins() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN WITH hit AS (SELECT id FROM bin WHERE id IN (SELECT bin FROM fresh) FOR UPDATE) UPDATE bin SET filled = filled + 1 FROM hit WHERE hit.id = bin.id; WITH hit AS MATERIALIZED (SELECT bin + 10 AS id FROM fresh) INSERT INTO bin SELECT id FROM hit; WITH hit AS (SELECT bin FROM fresh WHERE random() < 2), gone AS (DELETE FROM bin USING hit WHERE id = hit.bin + 1 RETURNING id) INSERT INTO bin SELECT -id FROM gone; RETURN NULL; END $$;
CREATE TRIGGER fill_bins AFTER INSERT ON drop_off REFERENCING NEW TABLE AS fresh FOR EACH STATEMENT EXECUTE FUNCTION fill_bins();
INSERT INTO drop_off VALUES (2);
SELECT * FROM bin ORDER BY id;
