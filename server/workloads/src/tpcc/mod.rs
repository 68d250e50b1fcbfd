//! TPC-C: its tables, its mix of five transactions with skewed keys, and its twelve consistency conditions.
//!
//! Every write that depends on a read is made under that row's lock, so the conditions hold at READ COMMITTED too. Rows are
//! locked in one order, so there are no deadlocks.

use rand::{RngExt, rngs::SmallRng};

use crate::{Error, Script, Workload, session::Session};

const DISTRICTS: u32 = 10;
const CUSTOMERS: u32 = 3000;
const LAST_NAMES: u32 = 1000;
const ITEMS: u32 = 100_000;

pub(crate) const SCRIPT: Script = Script {
    schema: "sharddb_bench_tpcc",
    transactions: &["new_order", "payment", "order_status", "delivery", "stock_level"],
    create: include_str!("create.sql"),
    colocate: Some(include_str!("colocate.sql")),
    fill: include_str!("fill.sql"),
    checks: include_str!("checks.sql"),
};

/// A terminal during one transaction.
struct Terminal<'a> {
    workload: &'a Workload,
    session: &'a mut Session,
    dice: &'a mut SmallRng,
    warehouse: u32,
    district: u32,
}

pub(crate) async fn transact(
    workload: &Workload,
    session: &mut Session,
    worker: u32,
    dice: &mut SmallRng,
) -> Result<usize, Error> {
    // With fewer connections than warehouses, each connection serves several.
    let homes = workload.scale.div_ceil(workload.concurrency);
    let warehouse = 1 + (worker + workload.concurrency * dice.random_range(0..homes)) % workload.scale;
    let (district, choice) = (dice.random_range(1..=DISTRICTS), dice.random_range(0..100));
    session.rows("BEGIN", &[]).await?;
    let mut terminal = Terminal { workload, session, dice, warehouse, district };
    let (kind, commits) = match choice {
        0..45 => (0, terminal.new_order().await?),
        45..88 => terminal.payment().await.map(|()| (1, true))?,
        88..92 => terminal.order_status().await.map(|()| (2, true))?,
        92..96 => terminal.delivery().await.map(|()| (3, true))?,
        _ => terminal.stock_level().await.map(|()| (4, true))?,
    };
    session.rows(if commits { "COMMIT" } else { "ROLLBACK" }, &[]).await.map(|_| kind)
}

impl Terminal<'_> {
    /// Answers whether all items exist. One order in a hundred ends with one that does not.
    async fn new_order(&mut self) -> Result<bool, Error> {
        let (w, d, customer) = (self.warehouse, self.district, 1 + self.skewed(1023, CUSTOMERS));
        let count = self.dice.random_range(5..=15);
        let mut lines: Vec<_> = (0..count).map(|_| (self.home_or_remote(1), 1 + self.skewed(8191, ITEMS))).collect();
        lines.sort_unstable();
        if self.dice.random_ratio(1, 100) {
            lines[count - 1].1 = 0;
        }
        let all_local = u8::from(lines.iter().all(|(supplier, _)| *supplier == w));
        let session = &mut *self.session;
        session.one("SELECT w_tax FROM warehouse WHERE w_id = $1", &[&w]).await?;
        let sql = "SELECT c_discount, c_last, c_credit FROM customer WHERE c_w_id = $1 AND c_d_id = $2 AND c_id = $3";
        session.one(sql, &[&w, &d, &customer]).await?;
        let sql = "UPDATE district SET d_next_o_id = d_next_o_id + 1 WHERE d_w_id = $1 AND d_id = $2 \
                   RETURNING d_next_o_id - 1, d_tax";
        let order = session.one(sql, &[&w, &d]).await?;
        let sql = "INSERT INTO orders VALUES ($1, $2, $3, $4, now(), NULL, $5, $6)";
        session.rows(sql, &[&w, &d, &order, &customer, &count, &all_local]).await?;
        session.rows("INSERT INTO new_order VALUES ($1, $2, $3)", &[&w, &d, &order]).await?;
        for (line, (supplier, item)) in (1..).zip(lines) {
            let sql = "SELECT i_price, i_name, i_data FROM item WHERE i_id = $1";
            let Some(price) = session.optional(sql, &[&item]).await? else { return Ok(false) };
            let (quantity, remote) = (self.dice.random_range(1..=10), u8::from(supplier != w));
            let sql = "UPDATE stock SET s_quantity = s_quantity - $3 + CASE WHEN s_quantity - $3 < 10 THEN 91 ELSE 0 END, \
                       s_ytd = s_ytd + $3, s_order_cnt = s_order_cnt + 1, s_remote_cnt = s_remote_cnt + $4 \
                       WHERE s_w_id = $1 AND s_i_id = $2 RETURNING substr(s_dist, $5 * 24 - 23, 24), s_quantity, s_data";
            let info = session.one(sql, &[&supplier, &item, &quantity, &remote, &d]).await?;
            let sql =
                "INSERT INTO order_line VALUES ($1, $2, $3, $4, $5, $6, NULL, $7::int, $7::int * $8::numeric, $9)";
            session.rows(sql, &[&w, &d, &order, &line, &item, &supplier, &quantity, &price, &info]).await?;
        }
        Ok(true)
    }

    async fn payment(&mut self) -> Result<(), Error> {
        let (w, d, home) = (self.warehouse, self.district, self.home_or_remote(15));
        let district = if home == w { d } else { self.dice.random_range(1..=DISTRICTS) };
        let amount = f64::from(self.dice.random_range(100..=500_000)) / 100.0;
        let customer = self.customer(home, district).await?;
        let sql = "UPDATE warehouse SET w_ytd = w_ytd + $2 WHERE w_id = $1 \
                   RETURNING w_name, w_street_1, w_street_2, w_city, w_state, w_zip";
        let warehouse = self.session.one(sql, &[&w, &amount]).await?;
        let sql = "UPDATE district SET d_ytd = d_ytd + $3 WHERE d_w_id = $1 AND d_id = $2 \
                   RETURNING d_name, d_street_1, d_street_2, d_city, d_state, d_zip";
        let names = format!("{warehouse}    {}", self.session.one(sql, &[&w, &d, &amount]).await?);
        let sql = "UPDATE customer SET c_balance = c_balance - $4, c_ytd_payment = c_ytd_payment + $4, \
                   c_payment_cnt = c_payment_cnt + 1, \
                   c_data = CASE c_credit WHEN 'BC' THEN left($5::text || c_data, 500) ELSE c_data END \
                   WHERE c_w_id = $1 AND c_d_id = $2 AND c_id = $3 RETURNING *";
        let note = format!("{customer} {district} {home} {d} {w} {amount} ");
        self.session.one(sql, &[&home, &district, &customer, &amount, &note]).await?;
        let sql = "INSERT INTO history VALUES ($1, $2, $3, $4, $5, now(), $6, $7)";
        self.session.rows(sql, &[&home, &district, &customer, &w, &d, &amount, &names]).await.map(drop)
    }

    async fn order_status(&mut self) -> Result<(), Error> {
        let (w, d) = (self.warehouse, self.district);
        let customer = self.customer(w, d).await?;
        let sql =
            "SELECT c_balance, c_first, c_middle, c_last FROM customer WHERE c_w_id = $1 AND c_d_id = $2 AND c_id = $3";
        self.session.one(sql, &[&w, &d, &customer]).await?;
        let sql = "SELECT o_id, o_entry_d, o_carrier_id FROM orders WHERE o_w_id = $1 AND o_d_id = $2 AND o_c_id = $3 \
                   ORDER BY o_id DESC LIMIT 1";
        let order = self.session.one(sql, &[&w, &d, &customer]).await?;
        let sql = "SELECT ol_i_id, ol_supply_w_id, ol_quantity, ol_amount, ol_delivery_d FROM order_line \
                   WHERE ol_w_id = $1 AND ol_d_id = $2 AND ol_o_id = $3";
        self.session.one(sql, &[&w, &d, &order]).await.map(drop)
    }

    async fn delivery(&mut self) -> Result<(), Error> {
        let (w, carrier, session) = (self.warehouse, self.dice.random_range(1..=10), &mut *self.session);
        for d in 1..=DISTRICTS {
            let sql =
                "SELECT no_o_id FROM new_order WHERE no_w_id = $1 AND no_d_id = $2 ORDER BY no_o_id LIMIT 1 FOR UPDATE";
            let Some(order) = session.optional(sql, &[&w, &d]).await? else { continue };
            let sql = "DELETE FROM new_order WHERE no_w_id = $1 AND no_d_id = $2 AND no_o_id = $3";
            session.rows(sql, &[&w, &d, &order]).await?;
            let sql =
                "UPDATE orders SET o_carrier_id = $4 WHERE o_w_id = $1 AND o_d_id = $2 AND o_id = $3 RETURNING o_c_id";
            let customer = session.one(sql, &[&w, &d, &order, &carrier]).await?;
            let sql =
                "UPDATE order_line SET ol_delivery_d = now() WHERE ol_w_id = $1 AND ol_d_id = $2 AND ol_o_id = $3";
            session.rows(sql, &[&w, &d, &order]).await?;
            let sql = "SELECT sum(ol_amount) FROM order_line WHERE ol_w_id = $1 AND ol_d_id = $2 AND ol_o_id = $3";
            let amount = session.one(sql, &[&w, &d, &order]).await?;
            let sql = "UPDATE customer SET c_balance = c_balance + $4, c_delivery_cnt = c_delivery_cnt + 1 \
                       WHERE c_w_id = $1 AND c_d_id = $2 AND c_id = $3";
            session.rows(sql, &[&w, &d, &customer, &amount]).await?;
        }
        Ok(())
    }

    async fn stock_level(&mut self) -> Result<(), Error> {
        let (w, d, threshold) = (self.warehouse, self.district, self.dice.random_range(10..=20));
        let next =
            self.session.one("SELECT d_next_o_id FROM district WHERE d_w_id = $1 AND d_id = $2", &[&w, &d]).await?;
        let sql = "SELECT count(DISTINCT s_i_id) FROM order_line JOIN stock ON s_w_id = ol_w_id AND s_i_id = ol_i_id \
                   WHERE ol_w_id = $1 AND ol_d_id = $2 AND ol_o_id < $3 AND ol_o_id >= $3 - 20 AND s_quantity < $4";
        self.session.one(sql, &[&w, &d, &next, &threshold]).await.map(drop)
    }

    /// A customer's id: in three of five cases that of the middle one with some last name.
    async fn customer(&mut self, warehouse: u32, district: u32) -> Result<String, Error> {
        if self.dice.random_ratio(2, 5) {
            return Ok((1 + self.skewed(1023, CUSTOMERS)).to_string());
        }
        let name = format!("NAME{}", self.skewed(255, LAST_NAMES));
        let sql = "SELECT c_id FROM customer WHERE c_w_id = $1 AND c_d_id = $2 AND c_last = $3 ORDER BY c_first";
        let rows = self.session.rows(sql, &[&warehouse, &district, &name]).await?;
        rows.get(rows.len() / 2).and_then(|row| row.first()?.clone()).ok_or(Error::MissingRow(sql))
    }

    /// The specification's NURand, from 0 to below the number of rows that were loaded of `count`.
    fn skewed(&mut self, mask: u32, count: u32) -> u32 {
        let count = count / self.workload.divisor();
        (self.dice.random_range(0..=mask) | self.dice.random_range(0..count)) % count
    }

    fn home_or_remote(&mut self, remote_percent: u32) -> u32 {
        match self.workload.scale {
            scale @ 2.. if self.dice.random_ratio(remote_percent, 100) => {
                1 + (self.warehouse - 1 + self.dice.random_range(1..scale)) % scale
            }
            _ => self.warehouse,
        }
    }
}
