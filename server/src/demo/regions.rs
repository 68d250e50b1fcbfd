//! The demo's regions. Each has a loopback address of its own, by which its nodes tell far links from near ones.

use super::DemoError;
use crate::command::{CommandError, connect};

const NAMES: [&str; 3] = ["eu", "us", "ap"];
/// Three zones in each, so that a table's replicas can stay within a region.
pub(super) const NODES: u8 = 9;
pub(super) const ROUND_TRIP_MS: u16 = 60;

pub(super) const QUERIES: &str = "\
    At a node in another region than eu, with \\timing:
    INSERT INTO visits (id, page) VALUES (1, '/');
    SELECT * FROM visits WHERE region = sharddb_region();
    SELECT * FROM visits;
    SELECT * FROM rates;";

/// Where a node is.
pub(super) struct Site {
    pub(super) locality: String,
    pub(super) rpc_host: String,
    pub(super) has_far_links: bool,
}

impl Site {
    pub(super) fn of(number: u8, has_regions: bool) -> Self {
        let (region, zone) = (if has_regions { (number - 1) / 3 } else { 0 }, char::from(b'a' + (number - 1) % 3));
        let name = if has_regions { NAMES[usize::from(region)] } else { "demo" };
        Self {
            locality: format!("region={name},zone={zone}"),
            rpc_host: format!("127.0.0.{}", region + 1),
            has_far_links: has_regions,
        }
    }
}

/// Keeps the oracle in the first region, and makes a table with a home for each row and one that is read everywhere.
pub(super) async fn set_up(address: &str, has_samples: bool) -> Result<(), DemoError> {
    let mut statements = vec![format!("ALTER SYSTEM SET meta_leader_in = 'region={}'", NAMES[0])];
    if has_samples {
        let tables = "CREATE TABLE rates (currency text PRIMARY KEY, euros numeric NOT NULL) WITH (read_leases = true);
            INSERT INTO rates VALUES ('EUR', 1), ('USD', 0.9), ('JPY', 0.006);
            CREATE TABLE visits (region text DEFAULT sharddb_region(), id int, page text, PRIMARY KEY (region, id))
            PARTITION BY LIST (region)";
        statements.push(tables.to_owned());
        statements.extend(NAMES.map(|name| {
            format!("CREATE TABLE visits_{name} PARTITION OF visits FOR VALUES IN ('{name}') WITH (replicas_in = 'region={name}')")
        }));
    }
    let client = connect(address).await?;
    for statement in statements {
        client.batch_execute(&statement).await.map_err(CommandError::from)?;
    }
    Ok(())
}
