//! The end of a move, once nobody writes to the source any more.

use super::{CommandError, Move, column, say};

/// The tables with rows of their own, as SQL.
pub(super) const TABLES: &str = "SELECT format('%I.%I', nspname, relname) FROM pg_catalog.pg_class c \
    JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace WHERE relkind = 'r' AND nspname !~ '^pg_' AND nspname <> 'information_schema' ORDER BY 1";

const SEQUENCES: &str = "SELECT format('%I.%I', schemaname, sequencename) FROM pg_sequences WHERE schemaname !~ '^pg_'";
const FILLED_VIEWS: &str = "SELECT format('%I.%I', schemaname, matviewname) FROM pg_matviews WHERE ispopulated";
/// A dump makes each view after those that it reads.
const OWN_VIEWS: &str = "SELECT format('%I.%I', nspname, relname) FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace \
    WHERE relkind = 'm' ORDER BY c.oid";

/// With these, both servers print equal values alike.
const SETTINGS: &str = "SET TimeZone = 'UTC'; SET DateStyle = 'ISO, MDY'; SET IntervalStyle = postgres; SET bytea_output = hex; \
    SET extra_float_digits = 3; SET search_path = ''; SET row_security = off; SET statement_timeout = 0";

impl Move {
    pub(super) async fn finish(&mut self, compares: bool) -> Result<(), CommandError> {
        self.wait_for_copies().await?;
        self.catch_up().await?;
        self.set_sequences().await?;
        let filled = column(&mut self.source, FILLED_VIEWS).await?;
        for view in column(&mut self.target, OWN_VIEWS).await?.iter().filter(|view| filled.contains(view)) {
            self.target.query(&format!("REFRESH MATERIALIZED VIEW {view}")).await?;
        }
        if compares {
            self.compare().await?;
        }
        say("Switch now: the applications can connect to ShardDB.")?;
        self.target.query(&format!("DROP SUBSCRIPTION {}", self.name)).await?;
        self.source.query(&format!("DROP PUBLICATION {}", self.name)).await?;
        Ok(say("The subscription, its slot and its publication are dropped.")?)
    }

    async fn set_sequences(&mut self) -> Result<(), CommandError> {
        let read = |name: &String| {
            format!(
                "SELECT format('SELECT setval(%L, %s, %L)', {}, last_value, is_called) FROM {name};",
                types::quote::quote_literal(name)
            )
        };
        let reads: String = column(&mut self.target, SEQUENCES).await?.iter().map(read).collect();
        let statements = column(&mut self.source, &reads).await?;
        Ok(self.target.query(&statements.join(";")).await.map(drop)?)
    }

    /// Compares the number of rows of each table, and the sum of their hashes.
    async fn compare(&mut self) -> Result<(), CommandError> {
        tokio::try_join!(self.source.query(SETTINGS), self.target.query(SETTINGS))?;
        let (tables, mut differing) = (column(&mut self.target, TABLES).await?, Vec::new());
        for table in &tables {
            // By name: a column that was added to a parent has another place in a table that is made anew.
            let columns = format!(
                "SELECT string_agg(quote_ident(attname), ', ' ORDER BY attnum) FROM pg_attribute WHERE attrelid = {}::regclass AND attnum > 0 AND NOT attisdropped",
                types::quote::quote_literal(table)
            );
            let row = format!("convert_to(ROW({})::text, 'UTF8')", self.target.value(&columns).await?);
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
