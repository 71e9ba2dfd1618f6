//! Virtual tables for databases, roles, schemas and settings.

use catalog::system_tables::pg_catalog::*;
use catalog::{DescriptorId, RoleDescriptor, system};
use datum::error::sqlstate;
use datum::{Batch, Datum, Error, Result, Type};

use super::rows::{Rows, oid, optional, text};
use super::{VirtualContext, VirtualTable, postgresql_18, virtual_table};

/// The tables of this file.
pub static TABLES: &[VirtualTable] = &[
    virtual_table(&PG_DATABASE, database),
    virtual_table(&PG_ROLES, roles),
    virtual_table(&PG_AUTHID, authid),
    virtual_table(&PG_AUTH_MEMBERS, auth_members),
    virtual_table(&PG_USER, user),
    virtual_table(&PG_SHADOW, shadow),
    virtual_table(&PG_GROUP, group),
    virtual_table(&PG_NAMESPACE, namespace),
    virtual_table(&PG_TABLESPACE, tablespace),
    virtual_table(&PG_SETTINGS, settings),
    virtual_table(&PG_DB_ROLE_SETTING, db_role_setting),
    virtual_table(&PG_SHDESCRIPTION, shdescription),
    virtual_table(&PG_TIMEZONE_NAMES, timezone_names),
    virtual_table(&PG_TIMEZONE_ABBREVS, timezone_abbrevs),
];

/// The number of UTF8 in pg_encoding.
const UTF8: i32 = 6;
/// pg_default, the tablespace of all relations.
pub const DEFAULT_TABLESPACE: u32 = 1663;
/// The OIDs and names in pg_tablespace.
pub const TABLESPACES: [(u32, &str); 2] = [(DEFAULT_TABLESPACE, "pg_default"), (1664, "pg_global")];
const DATABASE_CLASS: u32 = 1262;
const ROLE_CLASS: u32 = 1260;

fn database(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_DATABASE);
    for d in ctx.catalog.snapshot.databases() {
        let template = d.is_template || d.id == system::TEMPLATE0 || d.id == system::TEMPLATE1;
        let plain = datum::collation::Definition::libc("C");
        let locale = d.collation.map_or(&plain, |own| own.rules().definition());
        let (provider, provided_locale) = postgresql_18::provider(ctx.catalog, locale);
        rows.push([
            ("oid", oid(d.id)),
            ("datname", text(&d.name)),
            ("datdba", ctx.role(&d.owner)),
            ("encoding", Datum::Int4(UTF8)),
            ("datlocprovider", text(provider)),
            ("datistemplate", Datum::Bool(template)),
            ("datallowconn", Datum::Bool(d.id != system::TEMPLATE0 && !d.logins.is_closed)),
            ("datconnlimit", Datum::Int4(d.logins.limit.map_or(-1, u32::cast_signed))),
            ("dathasloginevt", Datum::Bool(ctx.catalog.snapshot.has_login_triggers(d.id))),
            ("datfrozenxid", Datum::Oid(1)),
            ("datminmxid", Datum::Oid(1)),
            ("dattablespace", Datum::Oid(DEFAULT_TABLESPACE)),
            ("datcollate", text(locale.libc_locales().0)),
            ("datctype", text(locale.libc_locales().1)),
            ("daticulocale", optional(locale.icu_locale.as_ref())),
            ("datlocale", optional(provided_locale)),
            ("datcollversion", optional(locale.version())),
            ("datacl", super::acl::of_database(ctx.catalog, d.id)),
        ]);
    }
    Ok(rows.done())
}

/// The default settings of a role, as in rolconfig.
fn role_config(ctx: &VirtualContext<'_>, role: DescriptorId) -> Datum {
    config(ctx.catalog.snapshot.settings_of(None, Some(role)).map(|s| s.values.as_slice()))
}

fn config(values: Option<&[(String, String)]>) -> Datum {
    match values {
        Some(values) if !values.is_empty() => {
            Datum::array(Type::Text, values.iter().map(|(k, v)| text(format!("{k}={v}"))).collect())
        }
        _ => Datum::Null,
    }
}

/// VALID UNTIL as a timestamp.
fn valid_until(ctx: &VirtualContext<'_>, role: &RoleDescriptor) -> Datum {
    let parsed = role.valid_until.as_ref().and_then(|until| {
        datum::text::from_text(until, Type::TimestampTz.into(), ctx.session.format_settings()).ok()
    });
    parsed.unwrap_or(Datum::Null)
}

fn role_columns(
    ctx: &VirtualContext<'_>,
    role: &RoleDescriptor,
    password: Datum,
) -> Vec<(&'static str, Datum)> {
    vec![
        ("oid", oid(role.id)),
        ("rolname", text(&role.name)),
        ("rolsuper", Datum::Bool(role.superuser)),
        ("rolinherit", Datum::Bool(role.inherit)),
        ("rolcreaterole", Datum::Bool(role.create_role)),
        ("rolcreatedb", Datum::Bool(role.create_db)),
        ("rolcanlogin", Datum::Bool(role.login)),
        ("rolreplication", Datum::Bool(role.replication)),
        ("rolbypassrls", Datum::Bool(role.bypass_rls)),
        ("rolconnlimit", Datum::Int4(role.connection_limit)),
        ("rolpassword", password),
        ("rolvaliduntil", valid_until(ctx, role)),
    ]
}

/// What is shown instead of a password.
const HIDDEN: &str = "********";

fn is_wanted(ctx: &VirtualContext<'_>, role: &RoleDescriptor) -> bool {
    ctx.keys.admit_oid("oid", role.id.0)
        && ctx.keys.admit_name("rolname", &role.name)
        && postgresql_18::shows_role(ctx.catalog, role)
}

fn roles(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_ROLES);
    for role in ctx.catalog.snapshot.roles().filter(|role| is_wanted(ctx, role)) {
        let mut row = role_columns(ctx, role, text(HIDDEN));
        row.push(("rolconfig", role_config(ctx, role.id)));
        rows.push(row);
    }
    Ok(rows.done())
}

/// pg_authid and pg_shadow show the verifiers of passwords, and PUBLIC has no privileges on them. Where privileges are
/// not checked, they are still only for superusers.
fn guard_verifiers(ctx: &VirtualContext<'_>, table: &str) -> Result<()> {
    let rights = ctx.viewer()?.rights;
    match rights.enforced || rights.user.role.superuser {
        true => Ok(()),
        false => {
            Err(Error::new(sqlstate::INSUFFICIENT_PRIVILEGE, format!("permission denied for table {table}")))
        }
    }
}

fn authid(ctx: &VirtualContext<'_>) -> Result<Batch> {
    guard_verifiers(ctx, PG_AUTHID.name)?;
    let mut rows = Rows::new(&PG_AUTHID);
    for role in ctx.catalog.snapshot.roles().filter(|role| is_wanted(ctx, role)) {
        rows.push(role_columns(ctx, role, optional(role.password.as_deref())));
    }
    Ok(rows.done())
}

fn auth_members(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_AUTH_MEMBERS);
    for role in ctx.catalog.snapshot.roles() {
        for group in &role.member_of {
            rows.push([
                ("roleid", oid(*group)),
                ("member", oid(role.id)),
                // The grantor is not stored.
                ("grantor", oid(system::ROOT)),
                ("admin_option", Datum::Bool(role.admin_of.contains(group))),
                ("oid", Datum::Oid(role.id.0.rotate_left(16) ^ group.0)),
                ("inherit_option", Datum::Bool(role.inherits_from(*group))),
                ("set_option", Datum::Bool(role.membership(*group).set)),
            ]);
        }
    }
    Ok(rows.done())
}

fn user_columns(
    ctx: &VirtualContext<'_>,
    role: &RoleDescriptor,
    password: Datum,
) -> [(&'static str, Datum); 9] {
    [
        ("usename", text(&role.name)),
        ("usesysid", oid(role.id)),
        ("usecreatedb", Datum::Bool(role.create_db)),
        ("usesuper", Datum::Bool(role.superuser)),
        ("userepl", Datum::Bool(role.replication)),
        ("usebypassrls", Datum::Bool(role.bypass_rls)),
        ("passwd", password),
        ("valuntil", valid_until(ctx, role)),
        ("useconfig", role_config(ctx, role.id)),
    ]
}

fn user(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_USER);
    for role in ctx.catalog.snapshot.roles().filter(|role| role.login) {
        rows.push(user_columns(ctx, role, text(HIDDEN)));
    }
    Ok(rows.done())
}

fn shadow(ctx: &VirtualContext<'_>) -> Result<Batch> {
    guard_verifiers(ctx, PG_SHADOW.name)?;
    let mut rows = Rows::new(&PG_SHADOW);
    for role in ctx.catalog.snapshot.roles().filter(|role| role.login) {
        rows.push(user_columns(ctx, role, optional(role.password.as_deref())));
    }
    Ok(rows.done())
}

fn group(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_GROUP);
    for role in ctx
        .catalog
        .snapshot
        .roles()
        .filter(|role| !role.login && postgresql_18::shows_role(ctx.catalog, role))
    {
        let members = ctx.catalog.snapshot.roles().filter(|member| member.member_of.contains(&role.id));
        let members = members.map(|member| oid(member.id)).collect();
        rows.push([
            ("groname", text(&role.name)),
            ("grosysid", oid(role.id)),
            ("grolist", Datum::array(Type::Oid, members)),
        ]);
    }
    Ok(rows.done())
}

fn namespace(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_NAMESPACE);
    for schema in ctx.schemas() {
        rows.push([
            ("oid", oid(schema.id)),
            ("nspname", text(&schema.name)),
            ("nspowner", ctx.role(&schema.owner)),
            ("nspacl", super::acl::of_schema(ctx.catalog, schema.id)),
        ]);
    }
    Ok(rows.done())
}

fn tablespace(_: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_TABLESPACE);
    for (id, name) in TABLESPACES {
        rows.push([("oid", Datum::Oid(id)), ("spcname", text(name)), ("spcowner", oid(system::ROOT))]);
    }
    Ok(rows.done())
}

fn settings(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_SETTINGS);
    for setting in ctx.session.settings() {
        let words = setting.words.map(|words| Datum::array(Type::Text, words.iter().map(text).collect()));
        rows.push([
            ("name", text(setting.name)),
            ("setting", text(&setting.value)),
            ("unit", optional(setting.unit)),
            ("category", text(category(setting.name))),
            ("short_desc", text(setting.description)),
            ("context", text(if setting.is_fixed { "internal" } else { "user" })),
            ("vartype", text(setting.type_name)),
            ("source", text(if setting.is_default { "default" } else { "session" })),
            ("min_val", optional(setting.limits.map(|(low, _)| low.to_string()))),
            ("max_val", optional(setting.limits.map(|(_, high)| high.to_string()))),
            ("enumvals", words.unwrap_or(Datum::Null)),
            ("boot_val", text(&setting.default)),
            ("reset_val", text(&setting.after_reset)),
        ]);
    }
    Ok(rows.done())
}

fn category(name: &str) -> &'static str {
    match name {
        "enable_seqscan" | "geqo" | "from_collapse_limit" | "join_collapse_limit" | "cpu_tuple_cost" => {
            "Query Tuning"
        }
        _ if name.starts_with("enable_") => "Query Tuning / Planner Method Configuration",
        "statement_timeout" | "lock_timeout" | "search_path" | "row_security" => {
            "Client Connection Defaults / Statement Behavior"
        }
        "TimeZone" | "DateStyle" | "IntervalStyle" | "client_encoding" | "extra_float_digits" => {
            "Client Connection Defaults / Locale and Formatting"
        }
        _ if name.starts_with("lc_") => "Client Connection Defaults / Locale and Formatting",
        "application_name" => "Reporting and Logging / What to Log",
        "server_version" | "server_version_num" | "block_size" | "max_index_keys" | "integer_datetimes"
        | "server_encoding" => "Preset Options",
        _ => "Client Connection Defaults / Other Defaults",
    }
}

fn db_role_setting(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_DB_ROLE_SETTING);
    for s in ctx.catalog.snapshot.all_settings().filter(|s| !s.values.is_empty()) {
        rows.push([
            ("setdatabase", s.database.map_or(Datum::Oid(0), oid)),
            ("setrole", s.role.map_or(Datum::Oid(0), oid)),
            ("setconfig", config(Some(&s.values))),
        ]);
    }
    Ok(rows.done())
}

fn shdescription(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_SHDESCRIPTION);
    let snapshot = &ctx.catalog.snapshot;
    let databases = snapshot.databases().map(|d| (d.id, DATABASE_CLASS));
    let roles = snapshot.roles().map(|r| (r.id, ROLE_CLASS));
    for (id, class) in databases.chain(roles) {
        if let Some((_, comment)) = snapshot.comment(id) {
            rows.push([("objoid", oid(id)), ("classoid", Datum::Oid(class)), ("description", text(comment))]);
        }
    }
    Ok(rows.done())
}

/// The time zones at a given time, for pg_timezone_names: name, abbreviation, offset from UTC, daylight saving time.
pub fn zones(now: i64) -> Vec<[Datum; 4]> {
    let zones = datum::TimeZone::names().into_iter().filter_map(|name| {
        let zone = datum::TimeZone::named(&name)?;
        let offset = seconds(zone.offset_at(now));
        Some([text(name), text(zone.abbreviation_at(now)), offset, Datum::Bool(zone.is_dst_at(now))])
    });
    zones.collect()
}

/// The abbreviations of time zones: name, offset from UTC, daylight saving time (always false, because it is unknown).
pub fn zone_abbreviations() -> Vec<[Datum; 3]> {
    let known = datum::TimeZone::abbreviations().iter();
    known.map(|(name, east)| [text(name.to_ascii_uppercase()), seconds(*east), Datum::Bool(false)]).collect()
}

fn seconds(east: i32) -> Datum {
    Datum::Interval(datum::Interval { months: 0, days: 0, micros: i64::from(east) * 1_000_000 })
}

fn timezone_names(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_TIMEZONE_NAMES);
    for [name, abbreviation, offset, dst] in zones(ctx.session.transaction_timestamp()) {
        rows.push([("name", name), ("abbrev", abbreviation), ("utc_offset", offset), ("is_dst", dst)]);
    }
    Ok(rows.done())
}

fn timezone_abbrevs(_: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_TIMEZONE_ABBREVS);
    for [name, offset, dst] in zone_abbreviations() {
        rows.push([("abbrev", name), ("utc_offset", offset), ("is_dst", dst)]);
    }
    Ok(rows.done())
}
