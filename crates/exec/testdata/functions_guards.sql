-- The roles that functions run as.
CREATE ROLE guards_owner;
CREATE ROLE guards_guest;
CREATE TABLE own (a int);
INSERT INTO own VALUES (1);
ALTER TABLE own OWNER TO guards_owner;
CREATE FUNCTION who(a int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$BEGIN IF current_user <> 'guards_owner' THEN RETURN a / 0; END IF; RETURN a; END$$;
CREATE INDEX ON own (who(a));
ALTER TABLE own ADD b float8 DEFAULT random();
SELECT current_user = session_user;
-- A SECURITY DEFINER function cannot leave its role.
CREATE FUNCTION leave(name text) RETURNS text SECURITY DEFINER LANGUAGE plpgsql AS $$BEGIN RETURN set_config(name, session_user::text, true); EXCEPTION WHEN insufficient_privilege THEN RETURN SQLERRM; END$$;
ALTER FUNCTION leave OWNER TO guards_owner;
SELECT leave('role'), leave('ROLE'), leave('session_authorization');
CREATE FUNCTION leave_by_set() RETURNS text SECURITY DEFINER LANGUAGE plpgsql AS $$BEGIN RESET ROLE; RETURN 'left'; EXCEPTION WHEN insufficient_privilege THEN RETURN SQLERRM; END$$;
SELECT leave_by_set();
-- The action of a foreign key fires BEFORE triggers as the owner of the referencing table.
CREATE TABLE pp (k int PRIMARY KEY);
CREATE TABLE fk (k int REFERENCES pp ON DELETE CASCADE);
CREATE TABLE seen (at text, who text);
GRANT ALL ON seen TO guards_owner, guards_guest;
GRANT ALL ON pp TO guards_guest;
ALTER TABLE fk OWNER TO guards_owner;
CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN INSERT INTO seen VALUES (TG_WHEN, current_user); RETURN OLD; END$$;
CREATE TRIGGER b BEFORE DELETE ON fk FOR EACH ROW EXECUTE FUNCTION note();
CREATE TRIGGER a AFTER DELETE ON fk FOR EACH ROW EXECUTE FUNCTION note();
INSERT INTO pp VALUES (1);
INSERT INTO fk VALUES (1);
SET ROLE guards_guest;
DELETE FROM pp;
SELECT current_user;
RESET ROLE;
SELECT * FROM seen ORDER BY 1;
DROP TABLE own, fk, pp, seen;
DROP FUNCTION leave;
DROP ROLE guards_owner, guards_guest;
