//! [`Listing`]: the queries of `\l`, `\dt` and the other commands that list objects.
//!
//! Each column is text. The user's pattern is never a part of a query: `$1` matches the name, and `$2` the schema.

use super::pattern::Pattern;

/// One kind of objects.
pub struct Listing {
    columns: String,
    /// The further columns of `+`. Empty if the command has no such form.
    details: &'static str,
    /// `FROM … WHERE …`. Objects in a schema call it `n`.
    source: String,
    /// The condition for `$1`.
    matches: &'static str,
    /// The condition that hides system objects.
    not_system: &'static str,
    /// For objects in a schema: the condition that the search path finds them.
    visible: Option<&'static str>,
    order: &'static str,
}

const USER_SCHEMA: &str = "n.nspname !~ '^pg_' AND n.nspname <> 'information_schema'";
const RELATION_TYPE: &str = "CASE c.relkind WHEN 'v' THEN 'view' WHEN 'm' THEN 'materialized view' \
    WHEN 'S' THEN 'sequence' WHEN 'i' THEN 'index' WHEN 'I' THEN 'index' ELSE 'table' END AS type";

impl Listing {
    /// The listing of a command, which is given without its backslash, `S` and `+`.
    pub fn of(command: &str) -> Option<Listing> {
        Some(match command {
            "l" | "list" => databases(),
            "d" => relations("tvms")?,
            "dn" => schemas(),
            "du" | "dg" => roles(),
            "df" => functions(),
            "dx" => extensions(),
            "dT" => types(),
            "dp" | "z" => privileges()?,
            _ => relations(command.strip_prefix('d')?)?,
        })
    }

    /// The names of the relations that `\d PATTERN` describes, as a statement would write them.
    pub fn described() -> Option<Listing> {
        let columns = "c.oid::pg_catalog.regclass::text".to_owned();
        Some(Listing { columns, order: "n.nspname, c.relname", ..relations("tvmsi")? })
    }

    /// The query. As in psql, a pattern finds system objects too, and without a schema only what the search path finds.
    pub fn query(
        &self,
        pattern: &Pattern,
        with_system: bool,
        with_details: bool,
    ) -> Result<String, &'static str> {
        let columns = match (with_details, self.details) {
            (false, _) => self.columns.clone(),
            (true, "") => return Err("this command has no form with +"),
            (true, details) => format!("{}, {details}", self.columns),
        };
        let filter = match (&pattern.name, &pattern.schema, self.visible) {
            (None, _, _) if with_system => "true".to_owned(),
            (None, _, _) => self.not_system.to_owned(),
            (_, None, visible) => format!("{} AND {}", self.matches, visible.unwrap_or("true")),
            (_, Some(_), Some(_)) => format!("{} AND n.nspname ~ $2", self.matches),
            (_, Some(_), None) => {
                return Err("these objects have no schema; a name with a dot needs double quotes");
            }
        };
        Ok(format!("SELECT {columns} {} AND {filter} ORDER BY {}", self.source, self.order))
    }
}

/// Each letter is a kind: `\dti` lists tables and indexes.
fn relations(letters: &str) -> Option<Listing> {
    let kinds = letters.chars().map(|letter| match letter {
        't' => Some("'r', 'p'"),
        'i' => Some("'i', 'I'"),
        'v' => Some("'v'"),
        'm' => Some("'m'"),
        's' => Some("'S'"),
        _ => None,
    });
    let kinds = kinds.collect::<Option<Vec<_>>>()?.join(", ");
    let table = match letters.contains('i') {
        true => {
            ", coalesce((SELECT t.relname::text FROM pg_catalog.pg_index i \
                JOIN pg_catalog.pg_class t ON t.oid = i.indrelid WHERE i.indexrelid = c.oid), '') AS \"table\""
        }
        false => "",
    };
    Some(Listing {
        columns: format!(
            "n.nspname AS schema, c.relname AS name, {RELATION_TYPE}, \
            pg_catalog.pg_get_userbyid(c.relowner) AS owner{table}"
        ),
        details: "pg_catalog.pg_size_pretty(pg_catalog.pg_table_size(c.oid)) AS size, \
            coalesce(pg_catalog.obj_description(c.oid, 'pg_class'), '') AS description",
        source: format!(
            "FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace \
            WHERE c.relkind IN ({kinds})"
        ),
        matches: "c.relname ~ $1",
        not_system: USER_SCHEMA,
        visible: Some("pg_catalog.pg_table_is_visible(c.oid)"),
        order: "1, 2",
    })
}

fn privileges() -> Option<Listing> {
    let columns = format!(
        "n.nspname AS schema, c.relname AS name, {RELATION_TYPE}, \
        coalesce(pg_catalog.array_to_string(c.relacl, ', '), '') AS privileges, \
        coalesce((SELECT pg_catalog.string_agg(a.attname || ': ' || pg_catalog.array_to_string(a.attacl, ', '), \
                '; ' ORDER BY a.attnum) \
            FROM pg_catalog.pg_attribute a WHERE a.attrelid = c.oid AND NOT a.attisdropped AND a.attacl IS NOT NULL), \
            '') AS \"column privileges\", \
        coalesce((SELECT pg_catalog.string_agg(p.polname::text, ', ' ORDER BY p.polname) \
            FROM pg_catalog.pg_policy p WHERE p.polrelid = c.oid), '') AS policies"
    );
    Some(Listing { columns, details: "", ..relations("tvms")? })
}

fn databases() -> Listing {
    Listing {
        columns: "d.datname AS name, pg_catalog.pg_get_userbyid(d.datdba) AS owner".to_owned(),
        details: "pg_catalog.pg_encoding_to_char(d.encoding) AS encoding, d.datcollate AS \"collation\", \
            coalesce(pg_catalog.array_to_string(d.datacl, ', '), '') AS privileges, \
            CASE WHEN pg_catalog.has_database_privilege(d.oid, 'CONNECT') \
                THEN pg_catalog.pg_size_pretty(pg_catalog.pg_database_size(d.oid)) END AS size, \
            coalesce(pg_catalog.shobj_description(d.oid, 'pg_database'), '') AS description",
        source: "FROM pg_catalog.pg_database d WHERE true".to_owned(),
        matches: "d.datname ~ $1",
        not_system: "true",
        visible: None,
        order: "1",
    }
}

fn schemas() -> Listing {
    Listing {
        columns: "n.nspname AS name, pg_catalog.pg_get_userbyid(n.nspowner) AS owner".to_owned(),
        details: "coalesce(pg_catalog.array_to_string(n.nspacl, ', '), '') AS privileges, \
            coalesce(pg_catalog.obj_description(n.oid, 'pg_namespace'), '') AS description",
        source: "FROM pg_catalog.pg_namespace n WHERE true".to_owned(),
        matches: "n.nspname ~ $1",
        not_system: USER_SCHEMA,
        visible: None,
        order: "1",
    }
}

fn roles() -> Listing {
    Listing {
        columns: "r.rolname AS name, \
            pg_catalog.concat_ws(', ', CASE WHEN r.rolsuper THEN 'superuser' END, \
                CASE WHEN r.rolcanlogin THEN 'login' END, CASE WHEN r.rolcreatedb THEN 'createdb' END, \
                CASE WHEN r.rolcreaterole THEN 'createrole' END, CASE WHEN NOT r.rolinherit THEN 'noinherit' END, \
                CASE WHEN r.rolreplication THEN 'replication' END, CASE WHEN r.rolbypassrls THEN 'bypassrls' END, \
                'connection limit ' || nullif(r.rolconnlimit, -1)::text, \
                'valid until ' || r.rolvaliduntil::text) AS attributes, \
            coalesce((SELECT pg_catalog.string_agg(g.rolname::text, ', ' ORDER BY g.rolname) FROM pg_catalog.pg_roles g \
                WHERE g.oid IN (SELECT m.roleid FROM pg_catalog.pg_auth_members m WHERE m.member = r.oid)), \
                '') AS \"member of\""
            .to_owned(),
        details: "coalesce(pg_catalog.shobj_description(r.oid, 'pg_authid'), '') AS description",
        source: "FROM pg_catalog.pg_roles r WHERE true".to_owned(),
        matches: "r.rolname ~ $1",
        not_system: "r.rolname !~ '^pg_'",
        visible: None,
        order: "1",
    }
}

fn functions() -> Listing {
    Listing {
        columns: "n.nspname AS schema, p.proname AS name, \
            pg_catalog.pg_get_function_arguments(p.oid) AS arguments, \
            coalesce(pg_catalog.pg_get_function_result(p.oid), '') AS result, \
            CASE p.prokind WHEN 'a' THEN 'aggregate' WHEN 'w' THEN 'window' WHEN 'p' THEN 'procedure' \
                ELSE 'function' END AS type"
            .to_owned(),
        details: "CASE p.provolatile WHEN 'i' THEN 'immutable' WHEN 's' THEN 'stable' ELSE 'volatile' END AS volatility, \
            pg_catalog.pg_get_userbyid(p.proowner) AS owner, \
            CASE WHEN p.prosecdef THEN 'definer' ELSE 'invoker' END AS security, \
            coalesce(pg_catalog.array_to_string(p.proacl, ', '), '') AS privileges, \
            (SELECT l.lanname FROM pg_catalog.pg_language l WHERE l.oid = p.prolang) AS language, \
            coalesce(pg_catalog.obj_description(p.oid, 'pg_proc'), '') AS description, \
            coalesce(pg_catalog.pg_get_function_sqlbody(p.oid), p.prosrc) AS source",
        source:
            "FROM pg_catalog.pg_proc p JOIN pg_catalog.pg_namespace n ON n.oid = p.pronamespace WHERE true"
                .to_owned(),
        matches: "p.proname ~ $1",
        not_system: USER_SCHEMA,
        visible: Some("pg_catalog.pg_function_is_visible(p.oid)"),
        order: "1, 2, 3",
    }
}

fn extensions() -> Listing {
    Listing {
        columns: "e.extname AS name, e.extversion AS version, s.nspname AS schema, \
            coalesce(pg_catalog.obj_description(e.oid, 'pg_extension'), '') AS description"
            .to_owned(),
        details: "coalesce((SELECT pg_catalog.string_agg(pg_catalog.pg_describe_object(d.classid, d.objid, 0), '; ' \
                ORDER BY d.classid, d.objid) \
            FROM pg_catalog.pg_depend d WHERE d.refclassid = 'pg_catalog.pg_extension'::pg_catalog.regclass \
                AND d.refobjid = e.oid AND d.deptype = 'e'), '') AS objects",
        source: "FROM pg_catalog.pg_extension e JOIN pg_catalog.pg_namespace s ON s.oid = e.extnamespace WHERE true"
            .to_owned(),
        matches: "e.extname ~ $1",
        not_system: "true",
        visible: None,
        order: "1",
    }
}

/// Without the types that come with others: arrays, and the rows of tables.
fn types() -> Listing {
    Listing {
        columns: "n.nspname AS schema, t.typname AS name, \
            CASE t.typtype WHEN 'c' THEN 'composite' WHEN 'd' THEN 'domain' WHEN 'e' THEN 'enum' WHEN 'r' THEN 'range' \
                WHEN 'm' THEN 'multirange' WHEN 'p' THEN 'pseudo' ELSE 'base' END AS type, \
            coalesce(pg_catalog.obj_description(t.oid, 'pg_type'), '') AS description"
            .to_owned(),
        details: "coalesce((SELECT pg_catalog.string_agg(e.enumlabel::text, ', ' ORDER BY e.enumsortorder) \
                FROM pg_catalog.pg_enum e WHERE e.enumtypid = t.oid), '') AS elements, \
            pg_catalog.pg_get_userbyid(t.typowner) AS owner, \
            coalesce(pg_catalog.array_to_string(t.typacl, ', '), '') AS privileges",
        source: "FROM pg_catalog.pg_type t JOIN pg_catalog.pg_namespace n ON n.oid = t.typnamespace \
            WHERE t.oid NOT IN (SELECT typarray FROM pg_catalog.pg_type) \
            AND t.typrelid NOT IN (SELECT oid FROM pg_catalog.pg_class WHERE relkind <> 'c')"
            .to_owned(),
        matches: "(t.typname ~ $1 OR pg_catalog.format_type(t.oid, NULL) ~ $1)",
        not_system: USER_SCHEMA,
        visible: Some("pg_catalog.pg_type_is_visible(t.oid)"),
        order: "1, 2",
    }
}
