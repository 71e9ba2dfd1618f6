-- The objects of the extension pg_cron. A database keeps them as they were at CREATE EXTENSION.
-- cron.rs lists their names, and the crate scheduled-sql has the statements of the launcher.

CREATE SEQUENCE cron.jobid_seq;
CREATE SEQUENCE cron.runid_seq;

CREATE TABLE cron.job (
    jobid bigint PRIMARY KEY DEFAULT pg_catalog.nextval('cron.jobid_seq'),
    schedule text NOT NULL,
    command text NOT NULL,
    nodename text NOT NULL DEFAULT 'localhost',
    nodeport integer NOT NULL DEFAULT 5432,
    database text NOT NULL DEFAULT pg_catalog.current_database(),
    username text NOT NULL DEFAULT current_user,
    active boolean NOT NULL DEFAULT true,
    jobname text,
    -- It is checked after the statement, because two roles may have swapped their names.
    CONSTRAINT jobname_username_uniq UNIQUE (jobname, username) DEFERRABLE
);

CREATE TABLE cron.job_run_details (
    jobid bigint,
    runid bigint PRIMARY KEY DEFAULT pg_catalog.nextval('cron.runid_seq'),
    job_pid integer,
    database text,
    username text,
    command text,
    status text,
    return_message text,
    start_time timestamptz,
    end_time timestamptz
);
CREATE INDEX job_run_details_of_job ON cron.job_run_details (jobid, runid);
CREATE INDEX job_run_details_unfinished ON cron.job_run_details (jobid) WHERE end_time IS NULL;

-- CR2: the role or database that a name in the two tables above stands for. The id 0 is this database.
CREATE TABLE cron.job_name (
    kind text,
    name text,
    id bigint NOT NULL,
    -- The value of cron.copies() at that time. With another one, the id belongs to the source of a copy.
    copies bigint NOT NULL,
    PRIMARY KEY (kind, name)
);

-- CR3: only a later time starts a run of the job.
CREATE TABLE cron.job_progress (jobid bigint PRIMARY KEY, done_until timestamptz NOT NULL);
CREATE INDEX job_progress_by_time ON cron.job_progress (done_until);

-- CR5: RESTORE and CREATE DATABASE ... TEMPLATE raise the number in this body.
CREATE FUNCTION cron.copies() RETURNS bigint LANGUAGE sql STABLE AS 'SELECT 0';

CREATE FUNCTION cron.is_superuser(role_id oid) RETURNS boolean
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT NOT current_setting('enforce_privileges')::boolean
        OR EXISTS (SELECT FROM pg_roles r WHERE r.oid = role_id AND r.rolsuper)
$$;

-- Whether the rows with the name of the caller are its own, and not those of an earlier role of that name.
CREATE FUNCTION cron.has_own_name() RETURNS boolean
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    caller oid := cron.cron_caller();
    caller_name text := pg_get_userbyid(caller);
BEGIN
    RETURN NOT EXISTS (
        SELECT FROM cron.job_name n
        WHERE n.kind = 'role' AND n.name = caller_name AND n.copies = cron.copies() AND n.id <> caller::bigint);
END $$;

-- Makes the rows follow the roles and databases that were renamed or dropped. In a copy it deactivates all jobs.
CREATE FUNCTION cron.follow_names() RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    is_copy boolean := EXISTS (SELECT FROM cron.job_name n WHERE n.copies <> cron.copies());
    -- The present name for each stored one that is out of date.
    roles jsonb;
    databases jsonb;
BEGIN
    SELECT jsonb_object_agg(n.name, coalesce(r.rolname::text, format('pg_dropped_%s_%s', n.name, n.id))) INTO roles
    FROM cron.job_name n
    LEFT JOIN pg_roles r ON CASE WHEN is_copy THEN r.rolname::text = n.name ELSE r.oid::bigint = n.id END
    WHERE n.kind = 'role' AND (is_copy OR r.rolname::text IS DISTINCT FROM n.name);

    SELECT jsonb_object_agg(n.name, d.datname::text) INTO databases
    FROM cron.job_name n
    LEFT JOIN pg_database d ON CASE
        WHEN n.id = 0 THEN d.datname = current_database()
        WHEN is_copy THEN d.datname::text = n.name
        ELSE d.oid::bigint = n.id END
    WHERE n.kind = 'database' AND (is_copy OR d.datname::text IS DISTINCT FROM n.name);

    IF roles IS NULL AND databases IS NULL THEN
        RETURN;
    END IF;
    roles := coalesce(roles, '{}');
    databases := coalesce(databases, '{}');
    DELETE FROM cron.job_name n WHERE CASE n.kind WHEN 'role' THEN roles ? n.name ELSE databases ? n.name END;
    INSERT INTO cron.job_name
    SELECT 'role', r.rolname::text, r.oid::bigint, cron.copies()
    FROM jsonb_each_text(roles) e JOIN pg_roles r ON r.rolname::text = e.value;

    UPDATE cron.job j SET
        username = coalesce(roles ->> j.username, j.username),
        database = coalesce(databases ->> j.database, j.database),
        active = j.active AND NOT is_copy
            AND NOT starts_with(coalesce(roles ->> j.username, ''), 'pg_dropped_')
            AND NOT (databases ? j.database AND databases ->> j.database IS NULL)
    WHERE is_copy OR roles ? j.username OR databases ? j.database;
    UPDATE cron.job_run_details r SET username = roles ->> r.username
    WHERE roles ? r.username AND roles ->> r.username <> r.username;
END $$;

-- For each row that is written to cron.job, also by COPY or UPDATE. A row that cannot run is kept inactive, so that
-- one such row does not fail the load of a dump.
CREATE FUNCTION cron.check_row() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    caller oid := cron.cron_caller();
    role_id bigint := (SELECT r.oid::bigint FROM pg_roles r WHERE r.rolname::text = NEW.username);
    database_id bigint := (
        SELECT CASE WHEN d.datname = current_database() THEN 0 ELSE d.oid::bigint END
        FROM pg_database d WHERE d.datname::text = NEW.database);
    problem text;
BEGIN
    -- CR1: the policy is not enough, because a role may have BYPASSRLS.
    IF NOT cron.is_superuser(caller) AND (
        role_id IS DISTINCT FROM caller::bigint OR (TG_OP = 'UPDATE' AND OLD.username <> NEW.username))
    THEN
        RAISE insufficient_privilege USING MESSAGE = 'must be superuser to change a job of another role';
    END IF;
    IF octet_length(NEW.command) > 65536 OR octet_length(NEW.jobname) > 1024 OR octet_length(NEW.schedule) > 256 THEN
        RAISE program_limit_exceeded USING MESSAGE = 'a job is too large',
            DETAIL = 'Its command may have 65536 bytes, its name 1024, and its schedule 256.';
    END IF;
    IF EXISTS (
        SELECT FROM cron.job_name n
        WHERE n.copies <> cron.copies() OR CASE n.kind
            WHEN 'role' THEN (n.name = NEW.username) <> (n.id IS NOT DISTINCT FROM role_id)
            ELSE (n.name = NEW.database) <> (n.id IS NOT DISTINCT FROM database_id) END)
    THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = 'the jobs have not yet followed a copy, or a change of a role or database',
            HINT = 'Try again, or use the functions of the schema cron.';
    END IF;

    problem := CASE
        WHEN role_id IS NULL THEN format('Role "%s" does not exist.', NEW.username)
        WHEN database_id IS NULL THEN format('Database "%s" does not exist.', NEW.database)
        WHEN NEW.nodename NOT IN ('', 'localhost', '127.0.0.1', '::1') AND NOT starts_with(NEW.nodename, '/')
            THEN 'A job cannot run at another server.'
        ELSE cron.cron_schedule_problem(NEW.schedule) END;
    IF problem IS NOT NULL AND NEW.active THEN
        RAISE WARNING 'job % is not active', NEW.jobid USING DETAIL = problem;
        NEW.active := false;
    END IF;
    IF role_id IS NULL AND NOT starts_with(NEW.username, 'pg_dropped_') THEN
        NEW.username := 'pg_dropped_' || NEW.username;
    END IF;

    INSERT INTO cron.job_name
    SELECT v.kind, v.name, v.id, cron.copies()
    FROM (VALUES ('role', NEW.username, role_id), ('database', NEW.database, database_id)) v (kind, name, id)
    WHERE v.id IS NOT NULL
    ON CONFLICT DO NOTHING;
    RETURN NEW;
END $$;

-- A new or changed job makes up for no earlier time. This comes after the row is written (CR7): with ON CONFLICT, check_row
-- also gets rows that have the id of another role's job.
CREATE FUNCTION cron.start_progress() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF TG_OP = 'INSERT' OR NEW.jobid <> OLD.jobid OR NEW.schedule <> OLD.schedule OR NEW.active > OLD.active THEN
        INSERT INTO cron.job_progress AS p VALUES (NEW.jobid, clock_timestamp())
        ON CONFLICT (jobid) DO UPDATE SET done_until = greatest(p.done_until, excluded.done_until);
    END IF;
    RETURN NULL;
END $$;

-- After each statement that writes to cron.job.
CREATE FUNCTION cron.finish_change() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF TG_OP = 'INSERT' AND (SELECT count(*) FROM cron.job) > 1000 THEN
        RAISE program_limit_exceeded USING MESSAGE = 'a database has at most 1000 jobs';
    END IF;
    PERFORM cron.cron_note_change();
    RETURN NULL;
END $$;

-- CR1: GRANT ALL ON ALL TABLES and pg_write_all_data must not let a role choose the owner of a job.
CREATE FUNCTION cron.refuse_change() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    caller oid := cron.cron_caller();
BEGIN
    IF NOT cron.is_superuser(caller) THEN
        RAISE insufficient_privilege USING MESSAGE = format('must be superuser to change table %s', TG_TABLE_NAME);
    END IF;
    RETURN NULL;
END $$;

-- Whether the caller may have a job with these values. Returns the id of its role.
CREATE FUNCTION cron.check_job(caller oid, schedule text, database text, username text) RETURNS bigint
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    problem text := cron.cron_schedule_problem(schedule);
    role_id oid;
    can_login boolean;
BEGIN
    IF problem IS NOT NULL THEN
        RAISE invalid_parameter_value USING MESSAGE = 'invalid schedule: ' || left(schedule, 256), DETAIL = problem;
    END IF;
    SELECT r.oid, r.rolcanlogin INTO role_id, can_login FROM pg_roles r WHERE r.rolname::text = username;
    IF role_id IS DISTINCT FROM caller AND NOT cron.is_superuser(caller) THEN
        RAISE insufficient_privilege USING MESSAGE = 'must be superuser to create a job for another role';
    ELSIF role_id IS NULL THEN
        RAISE undefined_object USING MESSAGE = format('role "%s" does not exist', username);
    ELSIF NOT can_login THEN
        RAISE insufficient_privilege USING MESSAGE = format('role "%s" can not log in', username),
            DETAIL = 'A job runs in a session of its role.';
    ELSIF NOT has_database_privilege(role_id, database, 'CONNECT') THEN
        RAISE insufficient_privilege USING
            MESSAGE = format('role "%s" does not have CONNECT privilege on database "%s"', username, database);
    END IF;
    RETURN role_id::bigint;
END $$;

-- Adds a job, or replaces the one with this name and role.
CREATE FUNCTION cron.store_job(
    caller oid, new_name text, new_schedule text, new_command text, new_database text, new_user text, is_active boolean
) RETURNS bigint LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    role_id bigint;
    stored bigint;
BEGIN
    IF new_schedule IS NULL OR new_command IS NULL OR new_database IS NULL THEN
        RAISE null_value_not_allowed USING MESSAGE = 'the schedule, command and database of a job can not be NULL';
    END IF;
    PERFORM cron.follow_names();
    new_user := coalesce(new_user, pg_get_userbyid(caller)::text);
    role_id := cron.check_job(caller, new_schedule, new_database, new_user);
    FOR attempt IN 1..3 LOOP
        UPDATE cron.job j
        SET schedule = new_schedule, command = new_command, database = new_database, active = is_active
        WHERE j.jobname = new_name AND j.username = new_user
        RETURNING j.jobid INTO stored;
        EXIT WHEN FOUND;
        BEGIN
            INSERT INTO cron.job AS j (schedule, command, database, username, active, jobname)
            VALUES (new_schedule, new_command, new_database, new_user, is_active, new_name)
            RETURNING j.jobid INTO stored;
            EXIT;
        EXCEPTION WHEN unique_violation THEN
            -- Another session has added a job with this name.
            IF attempt = 3 THEN
                RAISE;
            END IF;
        END;
    END LOOP;
    -- Under READ COMMITTED the name can pass to another role between two statements.
    IF NOT EXISTS (SELECT FROM cron.job_name n WHERE n.kind = 'role' AND n.name = new_user AND n.id = role_id) THEN
        RAISE serialization_failure USING MESSAGE = 'the role of the job was changed concurrently';
    END IF;
    RETURN stored;
END $$;

CREATE FUNCTION cron.schedule(schedule text, command text) RETURNS bigint
LANGUAGE plpgsql STRICT SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    caller oid := cron.cron_caller();
BEGIN
    RETURN cron.store_job(caller, NULL::text, $1, $2, current_database()::text, NULL::text, true);
END $$;

CREATE FUNCTION cron.schedule(job_name text, schedule text, command text) RETURNS bigint
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    caller oid := cron.cron_caller();
BEGIN
    IF $1 IS NULL THEN
        RAISE null_value_not_allowed USING MESSAGE = 'job_name can not be NULL';
    END IF;
    RETURN cron.store_job(caller, $1, $2, $3, current_database()::text, NULL::text, true);
END $$;

CREATE FUNCTION cron.schedule_in_database(
    job_name text, schedule text, command text, database text, username text DEFAULT NULL, active boolean DEFAULT true
) RETURNS bigint LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    caller oid := cron.cron_caller();
BEGIN
    IF $1 IS NULL THEN
        RAISE null_value_not_allowed USING MESSAGE = 'job_name can not be NULL';
    END IF;
    RETURN cron.store_job(caller, $1, $2, $3, $4, $5, coalesce($6, true));
END $$;

CREATE FUNCTION cron.alter_job(
    job_id bigint, schedule text DEFAULT NULL, command text DEFAULT NULL, database text DEFAULT NULL,
    username text DEFAULT NULL, active boolean DEFAULT NULL
) RETURNS void LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    caller oid := cron.cron_caller();
    changed record;
    role_id bigint;
BEGIN
    IF num_nonnulls($2, $3, $4, $5, $6) = 0 THEN
        RAISE invalid_parameter_value USING MESSAGE = 'no updates specified',
            HINT = 'Give at least one attribute of the job.';
    END IF;
    PERFORM cron.follow_names();
    SELECT coalesce($2, j.schedule) AS new_schedule, coalesce($3, j.command) AS new_command,
        coalesce($4, j.database) AS new_database, coalesce($5, j.username) AS new_user,
        coalesce($6, j.active) AS is_active
    INTO changed FROM cron.job j
    WHERE j.jobid = $1 AND (j.username = pg_get_userbyid(caller)::text OR cron.is_superuser(caller))
    FOR UPDATE;
    IF NOT FOUND THEN
        RAISE internal_error USING MESSAGE = format('Job %s does not exist or you don''t own it', $1);
    END IF;
    -- A job that could not run any more can still be deactivated.
    IF changed.is_active OR num_nonnulls($2, $3, $4, $5) > 0 THEN
        role_id := cron.check_job(caller, changed.new_schedule, changed.new_database, changed.new_user);
    END IF;
    UPDATE cron.job j SET schedule = changed.new_schedule, command = changed.new_command,
        database = changed.new_database, username = changed.new_user, active = changed.is_active
    WHERE j.jobid = $1;
    IF role_id IS NOT NULL AND NOT EXISTS (
        SELECT FROM cron.job_name n WHERE n.kind = 'role' AND n.name = changed.new_user AND n.id = role_id)
    THEN
        RAISE serialization_failure USING MESSAGE = 'the role of the job was changed concurrently';
    END IF;
END $$;

CREATE FUNCTION cron.unschedule(job_id bigint) RETURNS boolean
LANGUAGE plpgsql STRICT SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    caller oid := cron.cron_caller();
BEGIN
    PERFORM cron.follow_names();
    DELETE FROM cron.job j
    WHERE j.jobid = $1 AND (j.username = pg_get_userbyid(caller)::text OR cron.is_superuser(caller));
    IF NOT FOUND THEN
        RAISE internal_error USING MESSAGE = format('could not find valid entry for job %s', $1);
    END IF;
    RETURN true;
END $$;

CREATE FUNCTION cron.unschedule(job_name text) RETURNS boolean
LANGUAGE plpgsql STRICT SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    caller oid := cron.cron_caller();
BEGIN
    PERFORM cron.follow_names();
    DELETE FROM cron.job j WHERE j.jobname = $1 AND j.username = pg_get_userbyid(caller)::text;
    IF NOT FOUND THEN
        RAISE internal_error USING MESSAGE = format('could not find valid entry for job ''%s''', $1);
    END IF;
    RETURN true;
END $$;

CREATE TRIGGER check_row BEFORE INSERT OR UPDATE ON cron.job FOR EACH ROW EXECUTE FUNCTION cron.check_row();
CREATE TRIGGER start_progress AFTER INSERT OR UPDATE ON cron.job FOR EACH ROW EXECUTE FUNCTION cron.start_progress();
CREATE TRIGGER finish_change AFTER INSERT OR UPDATE OR DELETE OR TRUNCATE ON cron.job
FOR EACH STATEMENT EXECUTE FUNCTION cron.finish_change();
CREATE TRIGGER refuse_change BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON cron.job_name
FOR EACH STATEMENT EXECUTE FUNCTION cron.refuse_change();
CREATE TRIGGER refuse_change BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON cron.job_progress
FOR EACH STATEMENT EXECUTE FUNCTION cron.refuse_change();
-- Dumps are often loaded with session_replication_role = replica.
ALTER TABLE cron.job ENABLE ALWAYS TRIGGER check_row;
ALTER TABLE cron.job ENABLE ALWAYS TRIGGER start_progress;
ALTER TABLE cron.job ENABLE ALWAYS TRIGGER finish_change;
ALTER TABLE cron.job_name ENABLE ALWAYS TRIGGER refuse_change;
ALTER TABLE cron.job_progress ENABLE ALWAYS TRIGGER refuse_change;

ALTER TABLE cron.job ENABLE ROW LEVEL SECURITY;
ALTER TABLE cron.job_run_details ENABLE ROW LEVEL SECURITY;
ALTER TABLE cron.job_name ENABLE ROW LEVEL SECURITY;
ALTER TABLE cron.job_progress ENABLE ROW LEVEL SECURITY;
CREATE POLICY cron_job_policy ON cron.job USING (username = current_user AND (SELECT cron.has_own_name()));
CREATE POLICY cron_job_run_details_policy ON cron.job_run_details
USING (username = current_user AND (SELECT cron.has_own_name()));

GRANT SELECT ON cron.job TO PUBLIC;
GRANT SELECT, DELETE ON cron.job_run_details TO PUBLIC;
REVOKE ALL ON FUNCTION cron.schedule_in_database, cron.alter_job, cron.follow_names, cron.check_job, cron.store_job,
    cron.check_row, cron.start_progress, cron.finish_change, cron.refuse_change FROM PUBLIC;
