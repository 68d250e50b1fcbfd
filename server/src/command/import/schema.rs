//! What the source must allow, and its roles and schema here.

use std::process::Command;

use client::{ClientError, Connection};
use types::quote::{quote_identifier, quote_literal};

use super::{CommandError, column};

/// Characters of a statement that name it in a report.
const SHOWN_MAX: usize = 100;

const OWN_TABLES: &str = "FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace \
    WHERE relkind = 'r' AND nspname !~ '^pg_' AND nspname <> 'information_schema'";

/// What has to be changed at the source before it can publish all its tables.
pub(super) async fn obstacles(source: &mut Connection, slot: &str) -> Result<Vec<String>, CommandError> {
    // A published table without an identity would refuse the applications' updates and deletions.
    let has_identity = "relreplident = 'f' OR EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND indimmediate \
        AND CASE relreplident WHEN 'd' THEN indisprimary WHEN 'i' THEN indisreplident END)";
    let query = format!(
        "SELECT 'wal_level must be logical, which takes a restart' WHERE current_setting('wal_level') <> 'logical'
         UNION ALL SELECT 'the replication slot {slot} is left from another import: SELECT pg_drop_replication_slot(''{slot}'')'
             FROM pg_replication_slots WHERE slot_name = '{slot}'
         UNION ALL SELECT format('a table is unlogged: ALTER TABLE %I.%I SET LOGGED', nspname, relname) {OWN_TABLES} AND relpersistence = 'u'
         UNION ALL SELECT format('a table has no primary key: ALTER TABLE %I.%I REPLICA IDENTITY FULL', nspname, relname) {OWN_TABLES}
             AND NOT ({has_identity})"
    );
    column(source, &query).await
}

/// Makes a database that orders text as the source's does.
pub(super) async fn create_database(
    source: &mut Connection,
    home: &mut Connection,
    name: &str,
) -> Result<(), CommandError> {
    let own = "FROM pg_database d WHERE datname = current_database()";
    let collate = source.value(&format!("SELECT datcollate {own}")).await?;
    let icu = format!(
        "SELECT coalesce(to_jsonb(d) ->> 'datlocale', to_jsonb(d) ->> 'daticulocale') {own} AND to_jsonb(d) ->> 'datlocprovider' = 'i'"
    );
    let icu = Some(source.value(&icu).await?).filter(|locale| !locale.is_empty());
    let icu =
        icu.map_or_else(String::new, |locale| format!(" LOCALE_PROVIDER icu ICU_LOCALE {}", quote_literal(&locale)));
    let create = format!(
        "CREATE DATABASE {} TEMPLATE template0 LOCALE {}{icu}",
        quote_identifier(name),
        quote_literal(&collate)
    );
    Ok(home.query(&create).await.map(drop)?)
}

/// Makes the roles and the schema in a transaction that it leaves open. Answers what cannot be moved.
pub(super) async fn try_schema(
    source: &mut Connection,
    target: &mut Connection,
    url: &str,
) -> Result<Vec<String>, CommandError> {
    if !column(target, super::finish::TABLES).await?.is_empty() {
        let database = &target.target().database;
        return Err(CommandError::Given(format!(
            "database {database} has tables already; name another one in the URL of --sql-addr"
        )));
    }
    let count = "SELECT count(*) || ' large objects, which logical replication does not carry' FROM pg_largeobject_metadata HAVING count(*) > 0";
    let mut unsupported = column(source, count).await?;
    let statements = [roles(source, target).await?, dump(source, url)?].concat();
    target.query("BEGIN").await?;
    for statement in statements {
        // By itself: nothing of a text with a syntax error is run.
        target.query("SAVEPOINT object").await?;
        match target.query(&format!("{statement}\n; RELEASE object")).await {
            Ok(_) => {}
            Err(ClientError::Server(report)) => {
                target.query("ROLLBACK TO object; RELEASE object").await?;
                let words =
                    statement.split_whitespace().take_while(|word| *word != "PASSWORD").collect::<Vec<_>>().join(" ");
                unsupported.push(format!("{}: {}", words.chars().take(SHOWN_MAX).collect::<String>(), report.message));
            }
            Err(error) => return Err(error.into()),
        }
    }
    Ok(unsupported)
}

/// Statements that make the roles which the target lacks, with their memberships. Only a superuser can read their passwords.
async fn roles(source: &mut Connection, target: &mut Connection) -> Result<Vec<String>, CommandError> {
    let existing = column(target, "SELECT quote_literal(rolname) FROM pg_roles").await?.join(", ");
    let is_new = format!("r.rolname !~ '^pg_' AND r.rolname NOT IN ({existing})");
    let reads_passwords = source.value("SELECT has_table_privilege('pg_authid', 'SELECT')").await? == "t";
    let (table, password) = if reads_passwords { ("pg_authid", "rolpassword") } else { ("pg_roles", "NULL::text") };
    let flags =
        [("super", "SUPERUSER"), ("inherit", "INHERIT"), ("createrole", "CREATEROLE"), ("createdb", "CREATEDB")];
    let flags =
        flags.into_iter().chain([("canlogin", "LOGIN"), ("replication", "REPLICATION"), ("bypassrls", "BYPASSRLS")]);
    let flags: String =
        flags.map(|(column, word)| format!("CASE WHEN rol{column} THEN '{word}' ELSE 'NO{word}' END, ")).collect();
    let query = format!(
        "SELECT concat_ws(' ', 'CREATE ROLE', quote_ident(rolname), {flags} 'CONNECTION LIMIT', rolconnlimit,
             'VALID UNTIL ' || quote_literal(rolvaliduntil), 'PASSWORD ' || quote_literal({password})) FROM {table} r WHERE {is_new};
         SELECT DISTINCT format('GRANT %I TO %I', g.rolname, r.rolname) || CASE WHEN admin_option THEN ' WITH ADMIN OPTION' ELSE '' END
             FROM pg_auth_members JOIN pg_roles g ON g.oid = roleid JOIN pg_roles r ON r.oid = member WHERE {is_new}"
    );
    column(source, &query).await
}

/// The statements of `pg_dump --schema-only`.
fn dump(source: &Connection, url: &str) -> Result<Vec<String>, CommandError> {
    let mut command = Command::new("pg_dump");
    command.args(["--schema-only", "--no-publications", "--no-subscriptions", "--no-tablespaces", "--no-password"]);
    command.args(["--encoding", "UTF8", "--username", &source.target().user, "--dbname", url]);
    let failed = |why: &dyn std::fmt::Display| {
        CommandError::Given(format!("pg_dump, which reads the source's schema, has failed: {why}"))
    };
    let output = command.output().map_err(|error| failed(&error))?;
    if !output.status.success() {
        return Err(failed(&String::from_utf8_lossy(&output.stderr).trim()));
    }
    let script = String::from_utf8_lossy(&output.stdout);
    // These two lines are for psql, and their key is random.
    let key = script.lines().find_map(|line| line.strip_prefix("\\restrict ")).unwrap_or("\0");
    let script = script.replace(&format!("\\restrict {key}\n"), "").replace(&format!("\\unrestrict {key}\n"), "");
    parser::statement_texts(&script).map_err(|error| failed(&error))
}
