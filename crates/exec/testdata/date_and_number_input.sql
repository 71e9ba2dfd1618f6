-- Input and formats of dates, intervals and numbers, in forms that are easy to get wrong.
-- Intervals: ISO 8601 without letters, and units without spaces.
SELECT '2h15m'::interval, '3d4h5s'::interval, '1y2m'::interval, '90s'::interval;
SELECT 'P0003-04-05T06:07:08'::interval, 'P00030405T060708'::interval, 'P0003'::interval, 'P0003-04T2H'::interval;
SELECT 'PT7'::interval, 'PT7:30'::interval, 'P1.5e1D'::interval, 'P-2Y3MT-4.5S'::interval;
SELECT 'P1Y2'::interval;
SELECT 'P1-2-3-4'::interval;
SELECT 'P1e20Y'::interval;
SELECT '-9223372036854775808 us'::interval;
SELECT timestamp '4000-01-01 BC' + interval '107000000 days';
-- Zones with the rules of POSIX.
SET timezone = 'EET-2EEST,M3.5.0/3,M10.5.0/4';
SELECT timestamptz '2025-08-01 00:00 UTC', timestamptz '2025-02-01 00:00 UTC', timestamptz '2025-03-29 12:00' + interval '1 day';
SET timezone = 'AAA5BBB';
SELECT to_char(timestamptz '2025-08-01 00:00 UTC', 'HH24:MI TZ'), to_char(timestamptz '2025-12-01 00:00 UTC', 'HH24:MI TZ');
SET TIME ZONE -4.5;
SHOW timezone;
SET TIME ZONE 2;
SHOW timezone;
SET timezone = 'UTC';
SELECT timestamptz '2025-08-01 00:00 AAA5BBB', timestamp '2025-08-01 00:00' AT TIME ZONE 'NZST-12NZDT,M9.5.0,M4.1.0/3';
SELECT timestamptz 'J2460000-05';
-- Abbreviations whose offset has changed.
SELECT day, (day || ' 12:00 MSK')::timestamptz, (day || ' 12:00')::timestamptz AT TIME ZONE 'MSK' FROM unnest('{2005-07-01,2013-07-01,2020-07-01}'::text[]) day;
SELECT timestamptz '2010-01-01 00:00 VET', timestamptz '2020-01-01 00:00 VET', make_timestamptz(2013, 1, 1, 0, 0, 0, 'MSK');
SELECT timetz '12:00 MSK', date_trunc('day', timestamptz '2013-07-01 12:00', 'MSK');
-- to_timestamp and to_date.
SELECT to_timestamp('2025-01-02 12:30', 'YYYY-MM-DD HH:MI'), to_timestamp('2025-01-02 12:30 pm', 'YYYY-MM-DD HH:MI am');
SELECT to_timestamp('2025 10.456', 'YYYY SS.FF1'), to_timestamp('2025 10.456', 'YYYY SS.FF2'), to_timestamp('2025 3600 30', 'YYYY SSSS SS');
SELECT to_date('2025-1-2', 'YYYY-MM-DD'), to_date('2025012', 'YYYYMMDD'), to_date('2025-10-2', 'IYYY-IW-ID');
SELECT to_date('20251', 'YYYYMMDD');
SELECT to_date('20251-02', 'YYYYMMDD');
SELECT to_date('2025-10-2', 'YYYY-IW-ID');
SELECT to_timestamp('2025 10.4567', 'YYYY SS.MS');
SELECT to_timestamp('2025 +20', 'YYYY TZH');
-- Numbers.
SELECT round(3e-2500, 2500) = 3e-2500, trunc(39e-2501, 2500) = 3e-2500, scale(round(1.5, 99999));
SELECT round(15e2500, -2501) = 2e2501, trunc(15e2500, -2501) = 1e2501, round(12345, -2147483647);
SELECT round(9e131071, -131072);
SELECT to_char(1234.5678::real, '9999.9999'), to_char(1234.5678::float8, '9999.9999');
-- After a width from a numbered argument, the next argument is the value.
SELECT format('<%*1$s>', 5, 'a'), format('<%2$s> <%*1$s>', -3, 'b'), format('<%*s>', 4, 'c');
SELECT '\102'::"char", '\000'::"char" = '', '\18'::"char";
-- A field of an interval that overflows is another error than a sum that does.
SELECT '2147483647 years 1 decade'::interval;
SELECT '178956971 years'::interval;
SELECT '[]'::jsonb #- '{name}';
-- A timetz can get a zone that its input refuses. A row and an index hold it all the same.
CREATE TABLE far_zones (id int PRIMARY KEY, t timetz UNIQUE);
INSERT INTO far_zones VALUES (1, timetz '12:00+00' AT TIME ZONE interval '20 hours');
SET TIME ZONE '<-100>+100';
INSERT INTO far_zones VALUES (2, '12:00');
RESET TIME ZONE;
SELECT id, t, extract(timezone FROM t), t AT TIME ZONE 'UTC' FROM far_zones ORDER BY id;
SELECT t FROM far_zones WHERE t > '00:00+15' ORDER BY t;
SELECT (timetz '12:00-15' AT TIME ZONE interval '596523:14:07') IS NOT NULL;
