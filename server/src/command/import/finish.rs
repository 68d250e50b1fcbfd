//! The end of a move, once nobody writes to the source any more.

use types::quote::quote_literal;

use super::{CommandError, Move, SETTINGS, column, say, schema::OWN_TABLES};

/// The tables with rows of their own, as SQL.
pub(super) const TABLES: &str = "SELECT format('%I.%I', nspname, relname) FROM pg_catalog.pg_class c \
    JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace WHERE relkind = 'r' AND nspname !~ '^pg_' AND nspname <> 'information_schema' ORDER BY 1";

const SEQUENCES: &str = "SELECT format('%I.%I', schemaname, sequencename) FROM pg_sequences WHERE schemaname !~ '^pg_'";
const FILLED_VIEWS: &str = "SELECT format('%I.%I', schemaname, matviewname) FROM pg_matviews WHERE ispopulated";
/// A dump makes each view after those that it reads.
const OWN_VIEWS: &str = "SELECT format('%I.%I', nspname, relname) FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace \
    WHERE relkind = 'm' ORDER BY c.oid";

impl Move {
    pub(super) async fn finish(&mut self, compares: bool) -> Result<(), CommandError> {
        self.follow().await?;
        self.check_tables().await?;
        self.set_sequences().await?;
        let filled = column(&mut self.source, FILLED_VIEWS).await?;
        for view in column(&mut self.target, OWN_VIEWS).await?.iter().filter(|view| filled.contains(view)) {
            // Under the database's own settings, such as its time zone.
            let refresh = format!("RESET ALL; SET statement_timeout = 0; REFRESH MATERIALIZED VIEW {view}; {SETTINGS}");
            self.target.query(&refresh).await?;
        }
        if compares {
            self.compare().await?;
        }
        self.say_what_is_left_out().await?;
        say("Switch now: the applications can connect to ShardDB.")?;
        self.target.query(&format!("DROP SUBSCRIPTION {}", self.name)).await?;
        self.source.query(&format!("DROP PUBLICATION {}", self.name)).await?;
        Ok(say("The subscription, its slot and its publication are dropped.")?)
    }

    /// Fails if a table of the source is missing here, unless it was skipped. Those of an extension come and go with it.
    async fn check_tables(&mut self) -> Result<(), CommandError> {
        let own = format!(
            "SELECT format('%I.%I', nspname, relname) {OWN_TABLES}
                 AND c.oid NOT IN (SELECT objid FROM pg_depend WHERE classid = 'pg_class'::regclass AND deptype = 'e')"
        );
        let (there, here) = (column(&mut self.source, &own).await?, column(&mut self.target, TABLES).await?);
        let skipped = self.record.as_ref().map(|record| record.skipped(&self.dump)).unwrap_or_default();
        let is_skipped = |table: &str| skipped.iter().any(|text| text.starts_with(&format!("CREATE TABLE {table} ")));
        let missing: Vec<_> = there.iter().filter(|table| !here.contains(table) && !is_skipped(table)).collect();
        missing.iter().try_for_each(|table| say(&format!("left out: the table {table}")))?;
        match missing.is_empty() || self.skips {
            true => Ok(()),
            false => {
                Err(CommandError::Given("do not switch: create these tables here, and run the command again".into()))
            }
        }
    }

    async fn set_sequences(&mut self) -> Result<(), CommandError> {
        let read = |name: &String| {
            format!(
                "SELECT format('SELECT setval(%L, %s, %L)', {}, last_value, is_called) FROM {name};",
                quote_literal(name)
            )
        };
        let (there, here) = (column(&mut self.source, SEQUENCES).await?, column(&mut self.target, SEQUENCES).await?);
        let reads: String = here.iter().filter(|name| there.contains(name)).map(read).collect();
        let statements = column(&mut self.source, &reads).await?;
        Ok(self.target.query(&statements.join(";")).await.map(drop)?)
    }

    /// Compares the number of rows of each table, and the sum of their hashes.
    async fn compare(&mut self) -> Result<(), CommandError> {
        let (mut tables, mut differing) = (column(&mut self.target, TABLES).await?, Vec::new());
        let there = column(&mut self.source, TABLES).await?;
        for table in tables.extract_if(.., |table| !there.contains(table)) {
            say(&format!("{table} is not at the source"))?;
        }
        for table in &tables {
            // By name: a column that was added to a parent has another place in a table that is made anew.
            let columns = format!(
                "SELECT string_agg(quote_ident(attname), ', ' ORDER BY attname) FROM pg_attribute WHERE attrelid = {}::regclass AND attnum > 0 AND NOT attisdropped",
                quote_literal(table)
            );
            let (there, here) = tokio::try_join!(self.source.value(&columns), self.target.value(&columns))?;
            if there != here {
                differing.push(format!("{table} differs: it has the columns {there} at the source, {here} here"));
                continue;
            }
            let row = format!("convert_to(ROW({here})::text, 'UTF8')");
            let query = format!(
                "SELECT count(*) || ' rows, checksum ' || coalesce(sum(('x' || left(md5({row}), 15))::bit(60)::bigint), 0) FROM ONLY {table}"
            );
            let (there, here) = tokio::try_join!(self.source.value(&query), self.target.value(&query))?;
            differing.extend((there != here).then(|| format!("{table} differs: {there} at the source, {here} here")));
        }
        differing.iter().try_for_each(|line| say(line))?;
        if !differing.is_empty() {
            return Err(CommandError::Given(
                "do not switch: is the source still written to? The subscription goes on".to_owned(),
            ));
        }
        Ok(say(&format!("All {} tables are equal.", tables.len()))?)
    }
}
