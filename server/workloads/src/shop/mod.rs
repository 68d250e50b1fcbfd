//! Web shops of many tenants in one schema: pages with joins, orders with foreign keys, and a queue of shipments under SKIP LOCKED.
//!
//! Every key begins with the tenant, and a transaction has one tenant. Products are locked in the order of their ids, so there are no
//! deadlocks. Shipments are as frequent as checkouts, so the queue stays short.

use std::collections::BTreeSet;

use rand::{RngExt, rngs::SmallRng};

use crate::{Error, Script, Workload, session::Session};

/// Of one unit of scale.
const TENANTS: u32 = 10;
/// Of one tenant.
const CATEGORIES: u32 = 10;
const PRODUCTS: u32 = 2000;
const CUSTOMERS: u32 = 2000;

pub(crate) const SCRIPT: Script = Script {
    schema: "sharddb_bench_shop",
    transactions: &["category_page", "orders_page", "checkout", "shipment"],
    create: include_str!("create.sql"),
    colocate: Some(
        "ALTER TABLE tenants SET (shards = :shards);
         ALTER TABLE categories SET (colocate_with = 'tenants');
         ALTER TABLE products SET (colocate_with = 'tenants');
         ALTER TABLE customers SET (colocate_with = 'tenants');
         ALTER TABLE orders SET (colocate_with = 'tenants');
         ALTER TABLE order_items SET (colocate_with = 'tenants');
         ALTER TABLE shipments SET (colocate_with = 'tenants')",
    ),
    fill: include_str!("fill.sql"),
    checks: include_str!("checks.sql"),
};

/// One request to a tenant's shop.
struct Request<'a> {
    workload: &'a Workload,
    session: &'a mut Session,
    dice: &'a mut SmallRng,
    tenant: u32,
}

pub(crate) async fn transact(workload: &Workload, session: &mut Session, dice: &mut SmallRng) -> Result<usize, Error> {
    let (tenant, choice) = (dice.random_range(1..=TENANTS * workload.scale), dice.random_range(0..100));
    let mut request = Request { workload, session, dice, tenant };
    match choice {
        0..40 => request.category_page().await.map(|()| 0),
        40..70 => request.orders_page().await.map(|()| 1),
        70..85 => request.checkout().await.map(|()| 2),
        _ => request.shipment().await.map(|()| 3),
    }
}

impl Request<'_> {
    async fn category_page(&mut self) -> Result<(), Error> {
        let (category, after) = (self.dice.random_range(1..=CATEGORIES), self.any_of(PRODUCTS) / 2);
        let sql = "SELECT p.id, p.name, p.price, c.name \
                   FROM products p JOIN categories c ON c.tenant = p.tenant AND c.id = p.category \
                   WHERE p.tenant = $1 AND p.category = $2 AND p.id > $3 ORDER BY p.id LIMIT 20";
        self.session.one(sql, &[&self.tenant, &category, &after]).await.map(drop)
    }

    async fn orders_page(&mut self) -> Result<(), Error> {
        let customer = self.any_of(CUSTOMERS);
        let sql = "SELECT o.id, o.placed, o.shipped, p.name, i.quantity, i.price \
                   FROM orders o JOIN order_items i ON i.tenant = o.tenant AND i.order_id = o.id \
                   JOIN products p ON p.tenant = i.tenant AND p.id = i.product \
                   WHERE o.tenant = $1 AND o.customer = $2 ORDER BY o.id DESC, i.product LIMIT 20";
        self.session.one(sql, &[&self.tenant, &customer]).await.map(drop)
    }

    async fn checkout(&mut self) -> Result<(), Error> {
        let (tenant, customer, count) = (self.tenant, self.any_of(CUSTOMERS), self.dice.random_range(1..=5));
        let products: BTreeSet<_> = (0..count).map(|_| self.any_of(PRODUCTS)).collect();
        let session = &mut *self.session;
        session.rows("BEGIN", &[]).await?;
        let sql = "INSERT INTO orders (tenant, customer) VALUES ($1, $2) RETURNING id";
        let order = session.one(sql, &[&tenant, &customer]).await?;
        for product in products {
            let quantity = self.dice.random_range(1..=3);
            let sql = "UPDATE products SET sold = sold + $3 WHERE tenant = $1 AND id = $2 RETURNING price";
            let price = session.one(sql, &[&tenant, &product, &quantity]).await?;
            let sql = "INSERT INTO order_items VALUES ($1, $2, $3, $4, $5)";
            session.rows(sql, &[&tenant, &order, &product, &quantity, &price]).await?;
        }
        let sql = "UPDATE orders SET total = \
                   (SELECT sum(quantity * price) FROM order_items WHERE tenant = $1 AND order_id = $2) \
                   WHERE tenant = $1 AND id = $2 RETURNING total";
        let total = session.one(sql, &[&tenant, &order]).await?;
        let sql = "UPDATE customers SET spent = spent + $3 WHERE tenant = $1 AND id = $2";
        session.rows(sql, &[&tenant, &customer, &total]).await?;
        session.rows("INSERT INTO shipments VALUES ($1, $2)", &[&tenant, &order]).await?;
        session.rows("COMMIT", &[]).await.map(drop)
    }

    async fn shipment(&mut self) -> Result<(), Error> {
        let (tenant, session) = (self.tenant, &mut *self.session);
        session.rows("BEGIN", &[]).await?;
        let sql = "DELETE FROM shipments WHERE tenant = $1 AND order_id = \
                   (SELECT order_id FROM shipments WHERE tenant = $1 ORDER BY order_id LIMIT 1 FOR UPDATE SKIP LOCKED) \
                   RETURNING order_id";
        if let Some(order) = session.optional(sql, &[&tenant]).await? {
            let sql =
                "UPDATE orders SET shipped = now() WHERE tenant = $1 AND id = $2 AND shipped IS NULL RETURNING id";
            session.one(sql, &[&tenant, &order]).await?;
        }
        session.rows("COMMIT", &[]).await.map(drop)
    }

    /// The id of one of the rows that were loaded of `count`.
    fn any_of(&mut self, count: u32) -> u32 {
        self.dice.random_range(1..=count / self.workload.divisor())
    }
}
