-- set_config with NULL resets a setting, for the session or for the transaction.
SET lock_timeout = '9s';
BEGIN;
SELECT set_config('lock_timeout', NULL, true);
SELECT set_config('role', 'pg_read_all_data', true), current_user;
SELECT current_user = session_user, set_config('role', NULL, true), current_user = session_user;
SELECT current_user = session_user;
COMMIT;
SHOW lock_timeout;
SELECT set_config('lock_timeout', NULL, false), set_config('app.unset', NULL, false);
SHOW lock_timeout;
SET search_path = nowhere;
SELECT set_config('search_path', NULL, false);
SET app.tenant = '7';
SELECT set_config('app.tenant', NULL, NULL);
SELECT current_setting('app.tenant'), current_setting('app.unset');
