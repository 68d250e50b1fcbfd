//! What lies outside a database's schema: roles, the properties of the database, and what belongs to the source's server.
//!
//! Both servers are asked for the same statements. Those that only the source answers are what is left out.

use client::Connection;
use types::quote::quote_literal;

use super::{CommandError, column, schema::shown};

const OWN_DATABASE: &str = "(SELECT oid FROM pg_database WHERE datname = current_database())";

/// `SET name = value` for the row `setting`. Lists of names are stored with the quotes that SQL needs.
const SET: &str = "format('SET %I = %s', split_part(setting, '=', 1), CASE
    WHEN setting ~ '^(search_path|temp_tablespaces|\\w+_preload_libraries)=' AND setting !~ '=(\"\")?$' THEN substring(setting from '=(.*)')
    ELSE quote_literal(regexp_replace(substring(setting from '=(.*)'), '^\"\"$', '')) END)";

/// Statements that make the roles of a server, but for some that are given as SQL. Only a superuser can read their passwords.
async fn roles(server: &mut Connection, except: &str) -> Result<Vec<String>, CommandError> {
    let is_new = format!("r.rolname !~ '^pg_' AND r.rolname NOT IN ({except})");
    let flags =
        [("super", "SUPERUSER"), ("inherit", "INHERIT"), ("createrole", "CREATEROLE"), ("createdb", "CREATEDB")];
    let flags =
        flags.into_iter().chain([("canlogin", "LOGIN"), ("replication", "REPLICATION"), ("bypassrls", "BYPASSRLS")]);
    let flags: String =
        flags.map(|(column, word)| format!("CASE WHEN rol{column} THEN '{word}' ELSE 'NO{word}' END, ")).collect();
    let mut query = format!(
        "SELECT concat_ws(' ', 'CREATE ROLE', quote_ident(rolname), {flags} 'CONNECTION LIMIT', rolconnlimit,
             'VALID UNTIL ' || quote_literal(rolvaliduntil)) FROM pg_roles r WHERE {is_new};
         SELECT DISTINCT format('GRANT %I TO %I', g.rolname, r.rolname) || coalesce(' WITH ' || nullif(concat_ws(', ',
                 CASE WHEN admin_option THEN 'ADMIN OPTION' END,
                 'INHERIT ' || nullif(to_jsonb(m) ->> 'inherit_option', r.rolinherit::text),
                 'SET ' || nullif(to_jsonb(m) ->> 'set_option', 'true')), ''), '')
             FROM pg_auth_members m JOIN pg_roles g ON g.oid = roleid JOIN pg_roles r ON r.oid = member WHERE {is_new};
         SELECT format('ALTER ROLE %I ', rolname) || {SET} FROM pg_roles r JOIN pg_db_role_setting ON setrole = r.oid,
             unnest(setconfig) setting WHERE setdatabase = 0 AND {is_new};
         SELECT format('COMMENT ON ROLE %I IS ', rolname) || quote_literal(shobj_description(oid, 'pg_authid')) FROM pg_roles r WHERE {is_new};"
    );
    if reads_passwords(server).await? {
        query += &format!(
            "SELECT format('ALTER ROLE %I PASSWORD ', rolname) || quote_literal(rolpassword) FROM pg_authid r WHERE {is_new}"
        );
    }
    column(server, &query).await
}

async fn reads_passwords(server: &mut Connection) -> Result<bool, CommandError> {
    Ok(server.value("SELECT has_table_privilege('pg_authid', 'SELECT')").await? == "t")
}

/// Statements that make the roles which the target lacks.
pub(super) async fn missing_roles(
    source: &mut Connection,
    target: &mut Connection,
) -> Result<Vec<String>, CommandError> {
    roles(source, &column(target, "SELECT quote_literal(rolname) FROM pg_roles").await?.join(", ")).await
}

/// Statements that give a database of this name the owner, privileges and settings of the one that is asked.
pub(super) async fn properties(server: &mut Connection, name: &str) -> Result<Vec<String>, CommandError> {
    let (name, own) = (format!("quote_ident({})", quote_literal(name)), format!("d.oid = {OWN_DATABASE}"));
    let role = |oid: &str| format!("quote_ident(pg_get_userbyid({oid}))");
    let (owner, grantee, setrole) = (role("datdba"), role("grantee"), role("setrole"));
    let query = format!(
        "SELECT format('ALTER DATABASE %s OWNER TO %s', {name}, {owner}) FROM pg_database d WHERE {own};
         SELECT format('ALTER DATABASE %s CONNECTION LIMIT %s', {name}, datconnlimit) FROM pg_database d WHERE {own} AND datconnlimit >= 0;
         SELECT format('ALTER DATABASE %s IS_TEMPLATE true', {name}) FROM pg_database d WHERE {own} AND datistemplate;
         SELECT format('COMMENT ON DATABASE %s IS ', {name}) || quote_literal(shobj_description({OWN_DATABASE}, 'pg_database'));
         SELECT format('REVOKE ALL ON DATABASE %s FROM PUBLIC, %s', {name}, {owner}) FROM pg_database d WHERE {own} AND datacl IS NOT NULL;
         SELECT format('GRANT %s ON DATABASE %s TO %s', privilege_type, {name}, CASE grantee WHEN 0 THEN 'PUBLIC' ELSE {grantee} END)
                 || CASE WHEN is_grantable THEN ' WITH GRANT OPTION' ELSE '' END
             FROM pg_database d, aclexplode(datacl) WITH ORDINALITY WHERE {own} ORDER BY ordinality;
         SELECT CASE setrole WHEN 0 THEN 'ALTER' ELSE format('ALTER ROLE %s IN', {setrole}) END || ' DATABASE ' || {name} || ' ' || {SET}
             FROM pg_db_role_setting, unnest(setconfig) WITH ORDINALITY s (setting, place) WHERE setdatabase = {OWN_DATABASE}
             ORDER BY setrole, place"
    );
    column(server, &query).await
}

/// The defaults for sessions that the source's configuration sets, and that are different here. Neither session has set any yet.
pub(super) async fn server_settings(
    source: &mut Connection,
    target: &mut Connection,
) -> Result<Vec<String>, CommandError> {
    let all = "SELECT format('%s = %L', name, current_setting(name)) FROM pg_settings WHERE context = 'user'";
    let here = column(target, all).await?;
    let query = format!(
        "{all} AND source IN ('configuration file', 'command line', 'environment variable', 'global')
             AND category ~ '^(Client Connection Defaults|Version and Platform Compatibility)'"
    );
    let differing = column(source, &query).await?.into_iter().filter(|setting| !here.contains(setting));
    Ok(differing.map(|setting| format!("the server's setting {setting}")).collect())
}

/// What the source has outside its schema, and the target lacks. `own` is the name of the import's slot.
pub(super) async fn left_out(
    source: &mut Connection,
    target: &mut Connection,
    own: &str,
) -> Result<Vec<String>, CommandError> {
    let name = target.target().database.clone();
    let here = [roles(target, "''").await?, properties(target, &name).await?].concat();
    let there = [roles(source, "''").await?, properties(source, &name).await?].concat();
    let mut found: Vec<_> = there.iter().filter(|line| !here.contains(line)).map(|line| shown(line)).collect();
    if !reads_passwords(source).await? {
        found.push("the passwords of roles, which only a superuser can read".to_owned());
    }
    let query = format!(
        "SELECT format('the subscription %I', subname) FROM pg_subscription WHERE subdbid = {OWN_DATABASE};
         SELECT format('the replication slot %I', slot_name) FROM pg_replication_slots
             WHERE database = current_database() AND slot_name <> '{own}' AND NOT temporary;
         SELECT format('the prepared transaction %L', gid) FROM pg_prepared_xacts WHERE database = current_database()"
    );
    Ok([found, column(source, &query).await?].concat())
}
