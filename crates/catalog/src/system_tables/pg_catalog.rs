//! The tables and views of pg_catalog, except for statistics.

use datum::Type::*;
use datum::builtin::aclitem;

use super::table::SystemTable;
use crate::streams::Lsn;
use crate::system_ids::PG_CATALOG;

system_tables! { PG_CATALOG:
    PG_AGGREGATE = pg_aggregate(2600) {
        aggfnoid RegProc, aggkind Char, aggnumdirectargs Int2, aggtransfn RegProc, aggfinalfn RegProc,
        aggcombinefn RegProc, aggserialfn RegProc, aggdeserialfn RegProc, aggmtransfn RegProc,
        aggminvtransfn RegProc, aggmfinalfn RegProc, aggfinalextra Bool, aggmfinalextra Bool,
        aggfinalmodify Char, aggmfinalmodify Char, aggsortop Oid, aggtranstype Oid, aggtransspace Int4,
        aggmtranstype Oid, aggmtransspace Int4, agginitval Text, aggminitval Text,
    }
    PG_AM = pg_am(2601) { oid Oid, amname Name, amhandler RegProc, amtype Char }
    PG_AMOP = pg_amop(2602) {
        oid Oid, amopfamily Oid, amoplefttype Oid, amoprighttype Oid, amopstrategy Int2, amoppurpose Char,
        amopopr Oid, amopmethod Oid, amopsortfamily Oid,
    }
    PG_AMPROC = pg_amproc(2603) {
        oid Oid, amprocfamily Oid, amproclefttype Oid, amprocrighttype Oid, amprocnum Int2, amproc RegProc,
    }
    PG_ATTRDEF = pg_attrdef(2604) { oid Oid, adrelid Oid, adnum Int2, adbin NodeTree }
    PG_ATTRIBUTE = pg_attribute(1249) {
        attrelid Oid, attname Name, atttypid Oid, attstattarget Int4, attlen Int2, attnum Int2, attndims Int4,
        attcacheoff Int4, atttypmod Int4, attbyval Bool, attalign Char, attstorage Char, attcompression Char,
        attnotnull Bool, atthasdef Bool, atthasmissing Bool, attidentity Char, attgenerated Char,
        attisdropped Bool, attislocal Bool, attinhcount Int4, attcollation Oid, attacl aclitem::LIST,
        attoptions Array(&Text), attfdwoptions Array(&Text), attmissingval Text,
    }
    PG_AUTH_MEMBERS = pg_auth_members(1261) { roleid Oid, member Oid, grantor Oid, admin_option Bool }
    PG_AUTHID = pg_authid(1260) {
        oid Oid, rolname Name, rolsuper Bool, rolinherit Bool, rolcreaterole Bool, rolcreatedb Bool,
        rolcanlogin Bool, rolreplication Bool, rolbypassrls Bool, rolconnlimit Int4, rolpassword Text,
        rolvaliduntil TimestampTz,
    }
    PG_AVAILABLE_EXTENSION_VERSIONS = pg_available_extension_versions(12100) {
        name Name, version Text, installed Bool, superuser Bool, trusted Bool, relocatable Bool, schema Name,
        requires Array(&Name), comment Text,
    }
    PG_AVAILABLE_EXTENSIONS = pg_available_extensions(12018) {
        name Name, default_version Text, installed_version Text, comment Text,
    }
    PG_BACKEND_MEMORY_CONTEXTS = pg_backend_memory_contexts(12101) {
        name Text, ident Text, parent Text, level Int4, total_bytes Int8, total_nblocks Int8, free_bytes Int8,
        free_chunks Int8, used_bytes Int8,
    }
    PG_CAST = pg_cast(2605) {
        oid Oid, castsource Oid, casttarget Oid, castfunc Oid, castcontext Char, castmethod Char,
    }
    PG_CLASS = pg_class(1259) {
        oid Oid, relname Name, relnamespace Oid, reltype Oid, reloftype Oid, relowner Oid, relam Oid,
        relfilenode Oid, reltablespace Oid, relpages Int4, reltuples Float4, relallvisible Int4,
        reltoastrelid Oid, relhasindex Bool, relisshared Bool, relpersistence Char, relkind Char,
        relnatts Int2, relchecks Int2, relhasrules Bool, relhastriggers Bool, relhassubclass Bool,
        relrowsecurity Bool, relforcerowsecurity Bool, relispopulated Bool, relreplident Char,
        relispartition Bool, relrewrite Oid, relfrozenxid Xid, relminmxid Xid, relacl aclitem::LIST,
        reloptions Array(&Text), relpartbound NodeTree,
    }
    PG_COLLATION = pg_collation(3456) {
        oid Oid, collname Name, collnamespace Oid, collowner Oid, collprovider Char, collisdeterministic Bool,
        collencoding Int4, collcollate Text, collctype Text, colliculocale Text, collversion Text,
    }
    PG_CONFIG = pg_config(12102) { name Text, setting Text }
    PG_CONSTRAINT = pg_constraint(2606) {
        oid Oid, conname Name, connamespace Oid, contype Char, condeferrable Bool, condeferred Bool,
        convalidated Bool, conrelid Oid, contypid Oid, conindid Oid, conparentid Oid, confrelid Oid,
        confupdtype Char, confdeltype Char, confmatchtype Char, conislocal Bool, coninhcount Int4,
        connoinherit Bool, conkey Array(&Int2), confkey Array(&Int2), conpfeqop Array(&Oid),
        conppeqop Array(&Oid), conffeqop Array(&Oid), confdelsetcols Array(&Int2), conexclop Array(&Oid),
        conbin NodeTree,
    }
    PG_CONVERSION = pg_conversion(2607) {
        oid Oid, conname Name, connamespace Oid, conowner Oid, conforencoding Int4, contoencoding Int4,
        conproc RegProc, condefault Bool,
    }
    PG_CURSORS = pg_cursors(12013) {
        name Text, statement Text, is_holdable Bool, is_binary Bool, is_scrollable Bool,
        creation_time TimestampTz,
    }
    PG_DATABASE = pg_database(1262) {
        oid Oid, datname Name, datdba Oid, encoding Int4, datlocprovider Char, datistemplate Bool,
        datallowconn Bool, datconnlimit Int4, datfrozenxid Xid, datminmxid Xid, dattablespace Oid,
        datcollate Text, datctype Text, daticulocale Text, datcollversion Text, datacl aclitem::LIST,
    }
    PG_DB_ROLE_SETTING = pg_db_role_setting(2964) { setdatabase Oid, setrole Oid, setconfig Array(&Text) }
    PG_DEFAULT_ACL = pg_default_acl(826) {
        oid Oid, defaclrole Oid, defaclnamespace Oid, defaclobjtype Char, defaclacl aclitem::LIST,
    }
    PG_DEPEND = pg_depend(2608) {
        classid Oid, objid Oid, objsubid Int4, refclassid Oid, refobjid Oid, refobjsubid Int4, deptype Char,
    }
    PG_DESCRIPTION = pg_description(2609) { objoid Oid, classoid Oid, objsubid Int4, description Text }
    PG_ENUM = pg_enum(3501) { oid Oid, enumtypid Oid, enumsortorder Float4, enumlabel Name }
    PG_EVENT_TRIGGER = pg_event_trigger(3466) {
        oid Oid, evtname Name, evtevent Name, evtowner Oid, evtfoid Oid, evtenabled Char,
        evttags Array(&Text),
    }
    PG_EXTENSION = pg_extension(3079) {
        oid Oid, extname Name, extowner Oid, extnamespace Oid, extrelocatable Bool, extversion Text,
        extconfig Array(&Oid), extcondition Array(&Text),
    }
    PG_FILE_SETTINGS = pg_file_settings(12103) {
        sourcefile Text, sourceline Int4, seqno Int4, name Text, setting Text, applied Bool, error Text,
    }
    PG_FOREIGN_DATA_WRAPPER = pg_foreign_data_wrapper(2328) {
        oid Oid, fdwname Name, fdwowner Oid, fdwhandler Oid, fdwvalidator Oid, fdwacl aclitem::LIST,
        fdwoptions Array(&Text),
    }
    PG_FOREIGN_SERVER = pg_foreign_server(1417) {
        oid Oid, srvname Name, srvowner Oid, srvfdw Oid, srvtype Text, srvversion Text, srvacl aclitem::LIST,
        srvoptions Array(&Text),
    }
    PG_FOREIGN_TABLE = pg_foreign_table(3118) { ftrelid Oid, ftserver Oid, ftoptions Array(&Text) }
    PG_GROUP = pg_group(12016) { groname Name, grosysid Oid, grolist Array(&Oid) }
    PG_HBA_FILE_RULES = pg_hba_file_rules(12104) {
        line_number Int4, type Text, database Array(&Text), user_name Array(&Text), address Text,
        netmask Text, auth_method Text, options Array(&Text), error Text,
    }
    PG_IDENT_FILE_MAPPINGS = pg_ident_file_mappings(12105) {
        line_number Int4, map_name Text, sys_name Text, pg_username Text, error Text,
    }
    PG_INDEX = pg_index(2610) {
        indexrelid Oid, indrelid Oid, indnatts Int2, indnkeyatts Int2, indisunique Bool,
        indnullsnotdistinct Bool, indisprimary Bool, indisexclusion Bool, indimmediate Bool,
        indisclustered Bool, indisvalid Bool, indcheckxmin Bool, indisready Bool, indislive Bool,
        indisreplident Bool, indkey Int2Vector, indcollation OidVector, indclass OidVector,
        indoption Int2Vector, indexprs NodeTree, indpred NodeTree,
    }
    PG_INDEXES = pg_indexes(12004) {
        schemaname Name, tablename Name, indexname Name, tablespace Name, indexdef Text,
    }
    PG_INHERITS = pg_inherits(2611) { inhrelid Oid, inhparent Oid, inhseqno Int4, inhdetachpending Bool }
    PG_INIT_PRIVS = pg_init_privs(3394) {
        objoid Oid, classoid Oid, objsubid Int4, privtype Char, initprivs aclitem::LIST,
    }
    PG_LANGUAGE = pg_language(2612) {
        oid Oid, lanname Name, lanowner Oid, lanispl Bool, lanpltrusted Bool, lanplcallfoid Oid,
        laninline Oid, lanvalidator Oid, lanacl aclitem::LIST,
    }
    PG_LARGEOBJECT = pg_largeobject(2613) { loid Oid, pageno Int4, data Bytea }
    PG_LARGEOBJECT_METADATA = pg_largeobject_metadata(2995) { oid Oid, lomowner Oid, lomacl aclitem::LIST }
    PG_LOCKS = pg_locks(12011) {
        locktype Text, database Oid, relation Oid, page Int4, tuple Int2, virtualxid Text, transactionid Xid,
        classid Oid, objid Oid, objsubid Int2, virtualtransaction Text, pid Int4, mode Text, granted Bool,
        fastpath Bool, waitstart TimestampTz,
    }
    PG_MATVIEWS = pg_matviews(12010) {
        schemaname Name, matviewname Name, matviewowner Name, tablespace Name, hasindexes Bool,
        ispopulated Bool, definition Text,
    }
    PG_NAMESPACE = pg_namespace(2615) { oid Oid, nspname Name, nspowner Oid, nspacl aclitem::LIST }
    PG_OPCLASS = pg_opclass(2616) {
        oid Oid, opcmethod Oid, opcname Name, opcnamespace Oid, opcowner Oid, opcfamily Oid, opcintype Oid,
        opcdefault Bool, opckeytype Oid,
    }
    PG_OPERATOR = pg_operator(2617) {
        oid Oid, oprname Name, oprnamespace Oid, oprowner Oid, oprkind Char, oprcanmerge Bool,
        oprcanhash Bool, oprleft Oid, oprright Oid, oprresult Oid, oprcom Oid, oprnegate Oid, oprcode RegProc,
        oprrest RegProc, oprjoin RegProc,
    }
    PG_OPFAMILY = pg_opfamily(2753) { oid Oid, opfmethod Oid, opfname Name, opfnamespace Oid, opfowner Oid }
    PG_PARAMETER_ACL = pg_parameter_acl(6243) { oid Oid, parname Text, paracl aclitem::LIST }
    PG_PARTITIONED_TABLE = pg_partitioned_table(3350) {
        partrelid Oid, partstrat Char, partnatts Int2, partdefid Oid, partattrs Int2Vector,
        partclass OidVector, partcollation OidVector, partexprs NodeTree,
    }
    PG_POLICIES = pg_policies(12022) {
        schemaname Name, tablename Name, policyname Name, permissive Text, roles Array(&Name), cmd Text,
        qual Text, with_check Text,
    }
    PG_POLICY = pg_policy(3256) {
        oid Oid, polname Name, polrelid Oid, polcmd Char, polpermissive Bool, polroles Array(&Oid),
        polqual NodeTree, polwithcheck NodeTree,
    }
    PG_PREPARED_STATEMENTS = pg_prepared_statements(12012) {
        name Text, statement Text, prepare_time TimestampTz, parameter_types Array(&RegType), from_sql Bool,
        generic_plans Int8, custom_plans Int8,
    }
    PG_PREPARED_XACTS = pg_prepared_xacts(12024) {
        transaction Xid, gid Text, prepared TimestampTz, owner Name, database Name,
    }
    PG_PROC = pg_proc(1255) {
        oid Oid, proname Name, pronamespace Oid, proowner Oid, prolang Oid, procost Float4, prorows Float4,
        provariadic Oid, prosupport RegProc, prokind Char, prosecdef Bool, proleakproof Bool,
        proisstrict Bool, proretset Bool, provolatile Char, proparallel Char, pronargs Int2,
        pronargdefaults Int2, prorettype Oid, proargtypes OidVector, proallargtypes Array(&Oid),
        proargmodes Array(&Char), proargnames Array(&Text), proargdefaults NodeTree, protrftypes Array(&Oid),
        prosrc Text, probin Text, prosqlbody NodeTree, proconfig Array(&Text), proacl aclitem::LIST,
    }
    PG_PUBLICATION = pg_publication(6104) {
        oid Oid, pubname Name, pubowner Oid, puballtables Bool, pubinsert Bool, pubupdate Bool,
        pubdelete Bool, pubtruncate Bool, pubviaroot Bool,
    }
    PG_PUBLICATION_NAMESPACE = pg_publication_namespace(6237) { oid Oid, pnpubid Oid, pnnspid Oid }
    PG_PUBLICATION_REL = pg_publication_rel(6106) {
        oid Oid, prpubid Oid, prrelid Oid, prqual NodeTree, prattrs Int2Vector,
    }
    PG_PUBLICATION_TABLES = pg_publication_tables(12106) {
        pubname Name, schemaname Name, tablename Name, attnames Array(&Name), rowfilter Text,
    }
    PG_RANGE = pg_range(3541) {
        rngtypid Oid, rngsubtype Oid, rngmultitypid Oid, rngcollation Oid, rngsubopc Oid,
        rngcanonical RegProc, rngsubdiff RegProc,
    }
    PG_REPLICATION_ORIGIN = pg_replication_origin(6000) { roident Oid, roname Text }
    PG_REPLICATION_ORIGIN_STATUS = pg_replication_origin_status(12107) {
        local_id Oid, external_id Text, remote_lsn Text, local_lsn Text,
    }
    PG_REPLICATION_SLOTS = pg_replication_slots(12108) {
        slot_name Name, plugin Name, slot_type Text, datoid Oid, database Name, temporary Bool, active Bool,
        active_pid Int4, xmin Xid, catalog_xmin Xid, restart_lsn Lsn::TYPE, confirmed_flush_lsn Lsn::TYPE,
        wal_status Text, safe_wal_size Int8, two_phase Bool,
    }
    PG_REWRITE = pg_rewrite(2618) {
        oid Oid, rulename Name, ev_class Oid, ev_type Char, ev_enabled Char, is_instead Bool,
        ev_qual NodeTree, ev_action NodeTree,
    }
    PG_ROLES = pg_roles(12000) {
        rolname Name, rolsuper Bool, rolinherit Bool, rolcreaterole Bool, rolcreatedb Bool, rolcanlogin Bool,
        rolreplication Bool, rolconnlimit Int4, rolpassword Text, rolvaliduntil TimestampTz,
        rolbypassrls Bool, rolconfig Array(&Text), oid Oid,
    }
    PG_RULES = pg_rules(12023) { schemaname Name, tablename Name, rulename Name, definition Text }
    PG_SECLABEL = pg_seclabel(3596) { objoid Oid, classoid Oid, objsubid Int4, provider Text, label Text }
    PG_SECLABELS = pg_seclabels(12019) {
        objoid Oid, classoid Oid, objsubid Int4, objtype Text, objnamespace Oid, objname Text, provider Text,
        label Text,
    }
    PG_SEQUENCE = pg_sequence(2224) {
        seqrelid Oid, seqtypid Oid, seqstart Int8, seqincrement Int8, seqmax Int8, seqmin Int8, seqcache Int8,
        seqcycle Bool,
    }
    PG_SEQUENCES = pg_sequences(12005) {
        schemaname Name, sequencename Name, sequenceowner Name, data_type RegType, start_value Int8,
        min_value Int8, max_value Int8, increment_by Int8, cycle Bool, cache_size Int8, last_value Int8,
    }
    PG_SETTINGS = pg_settings(12001) {
        name Text, setting Text, unit Text, category Text, short_desc Text, extra_desc Text, context Text,
        vartype Text, source Text, min_val Text, max_val Text, enumvals Array(&Text), boot_val Text,
        reset_val Text, sourcefile Text, sourceline Int4, pending_restart Bool,
    }
    PG_SHADOW = pg_shadow(12017) {
        usename Name, usesysid Oid, usecreatedb Bool, usesuper Bool, userepl Bool, usebypassrls Bool,
        passwd Text, valuntil TimestampTz, useconfig Array(&Text),
    }
    PG_SHDEPEND = pg_shdepend(1214) {
        dbid Oid, classid Oid, objid Oid, objsubid Int4, refclassid Oid, refobjid Oid, deptype Char,
    }
    PG_SHDESCRIPTION = pg_shdescription(2396) { objoid Oid, classoid Oid, description Text }
    PG_SHMEM_ALLOCATIONS = pg_shmem_allocations(12109) { name Text, off Int8, size Int8, allocated_size Int8 }
    PG_SHSECLABEL = pg_shseclabel(3592) { objoid Oid, classoid Oid, provider Text, label Text }
    PG_STATISTIC_EXT = pg_statistic_ext(3381) {
        oid Oid, stxrelid Oid, stxname Name, stxnamespace Oid, stxowner Oid, stxstattarget Int4,
        stxkeys Int2Vector, stxkind Array(&Char), stxexprs NodeTree,
    }
    PG_STATISTIC_EXT_DATA = pg_statistic_ext_data(3429) {
        stxoid Oid, stxdinherit Bool, stxdndistinct Text, stxddependencies Text, stxdmcv Text, stxdexpr Text,
    }
    PG_STATS = pg_stats(12020) {
        schemaname Name, tablename Name, attname Name, inherited Bool, null_frac Float4, avg_width Int4,
        n_distinct Float4, most_common_vals Text, most_common_freqs Array(&Float4), histogram_bounds Text,
        correlation Float4, most_common_elems Text, most_common_elem_freqs Array(&Float4),
        elem_count_histogram Array(&Float4),
    }
    PG_STATS_EXT = pg_stats_ext(12147) {
        schemaname Name, tablename Name, statistics_schemaname Name, statistics_name Name,
        statistics_owner Name, attnames Array(&Name), exprs Array(&Text), kinds Array(&Char), inherited Bool,
        n_distinct Text, dependencies Text, most_common_vals Array(&Text), most_common_val_nulls Array(&Bool),
        most_common_freqs Array(&Float8), most_common_base_freqs Array(&Float8),
    }
    PG_STATS_EXT_EXPRS = pg_stats_ext_exprs(12148) {
        schemaname Name, tablename Name, statistics_schemaname Name, statistics_name Name,
        statistics_owner Name, expr Text, inherited Bool, null_frac Float4, avg_width Int4, n_distinct Float4,
        most_common_vals Text, most_common_freqs Array(&Float4), histogram_bounds Text, correlation Float4,
        most_common_elems Text, most_common_elem_freqs Array(&Float4), elem_count_histogram Array(&Float4),
    }
    PG_SUBSCRIPTION = pg_subscription(6100) {
        oid Oid, subdbid Oid, subskiplsn Lsn::TYPE,
        subname Name, subowner Oid, subenabled Bool, subbinary Bool,
        substream Bool, subtwophasestate Char, subdisableonerr Bool, subconninfo Text, subslotname Name,
        subsynccommit Text, subpublications Array(&Text),
    }
    PG_SUBSCRIPTION_REL = pg_subscription_rel(6102) {
        srsubid Oid, srrelid Oid, srsubstate Char, srsublsn Lsn::TYPE,
    }
    PG_TABLES = pg_tables(12002) {
        schemaname Name, tablename Name, tableowner Name, tablespace Name, hasindexes Bool, hasrules Bool,
        hastriggers Bool, rowsecurity Bool,
    }
    PG_TABLESPACE = pg_tablespace(1213) {
        oid Oid, spcname Name, spcowner Oid, spcacl aclitem::LIST, spcoptions Array(&Text),
    }
    PG_TIMEZONE_ABBREVS = pg_timezone_abbrevs(12149) { abbrev Text, utc_offset Interval, is_dst Bool }
    PG_TIMEZONE_NAMES = pg_timezone_names(12014) { name Text, abbrev Text, utc_offset Interval, is_dst Bool }
    PG_TRANSFORM = pg_transform(3576) {
        oid Oid, trftype Oid, trflang Oid, trffromsql RegProc, trftosql RegProc,
    }
    PG_TRIGGER = pg_trigger(2620) {
        oid Oid, tgrelid Oid, tgparentid Oid, tgname Name, tgfoid Oid, tgtype Int2, tgenabled Char,
        tgisinternal Bool, tgconstrrelid Oid, tgconstrindid Oid, tgconstraint Oid, tgdeferrable Bool,
        tginitdeferred Bool, tgnargs Int2, tgattr Int2Vector, tgargs Bytea, tgqual NodeTree, tgoldtable Name,
        tgnewtable Name,
    }
    PG_TS_CONFIG = pg_ts_config(3602) { oid Oid, cfgname Name, cfgnamespace Oid, cfgowner Oid, cfgparser Oid }
    PG_TS_CONFIG_MAP = pg_ts_config_map(3603) { mapcfg Oid, maptokentype Int4, mapseqno Int4, mapdict Oid }
    PG_TS_DICT = pg_ts_dict(3600) {
        oid Oid, dictname Name, dictnamespace Oid, dictowner Oid, dicttemplate Oid, dictinitoption Text,
    }
    PG_TS_PARSER = pg_ts_parser(3601) {
        oid Oid, prsname Name, prsnamespace Oid, prsstart RegProc, prstoken RegProc, prsend RegProc,
        prsheadline RegProc, prslextype RegProc,
    }
    PG_TS_TEMPLATE = pg_ts_template(3764) {
        oid Oid, tmplname Name, tmplnamespace Oid, tmplinit RegProc, tmpllexize RegProc,
    }
    PG_TYPE = pg_type(1247) {
        oid Oid, typname Name, typnamespace Oid, typowner Oid, typlen Int2, typbyval Bool, typtype Char,
        typcategory Char, typispreferred Bool, typisdefined Bool, typdelim Char, typrelid Oid,
        typsubscript RegProc, typelem Oid, typarray Oid, typinput RegProc, typoutput RegProc,
        typreceive RegProc, typsend RegProc, typmodin RegProc, typmodout RegProc, typanalyze RegProc,
        typalign Char, typstorage Char, typnotnull Bool, typbasetype Oid, typtypmod Int4, typndims Int4,
        typcollation Oid, typdefaultbin NodeTree, typdefault Text, typacl aclitem::LIST,
    }
    PG_USER = pg_user(12015) { like PG_SHADOW }
    PG_USER_MAPPING = pg_user_mapping(1418) { oid Oid, umuser Oid, umserver Oid, umoptions Array(&Text) }
    PG_USER_MAPPINGS = pg_user_mappings(12021) {
        umid Oid, srvid Oid, srvname Name, umuser Oid, usename Name, umoptions Array(&Text),
    }
    PG_VIEWS = pg_views(12003) { schemaname Name, viewname Name, viewowner Name, definition Text }
}
