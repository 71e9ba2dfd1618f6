#!/bin/sh
# Records src/descriptions.txt from a PostgreSQL 15 server:
#   PGHOST=… PGPORT=… testdata/descriptions.sh
cd "$(dirname "$0")/../src" || exit 1
{
    echo "# The class, the OIDs and their comment in PostgreSQL 15's pg_description. Data of the PostgreSQL Global Development Group, under the PostgreSQL License. Written by testdata/descriptions.sh."
    psql -X -A -t -d template1 -c "
        SELECT classoid || ' ' || string_agg(objoid::text, ' ' ORDER BY objoid), description FROM pg_description
        WHERE classoid = 'pg_operator'::regclass
           OR classoid = 'pg_proc'::regclass AND objoid IN (SELECT aggfnoid FROM pg_aggregate)
        GROUP BY classoid, description ORDER BY classoid, min(objoid)"
} >descriptions.txt
