//! The planner's estimates of rows, by which it orders joins, are near the true numbers.

use crate::{
    process::Process,
    protocol::server::{ask, done},
    raw::Raw,
};

const FACTOR_MAX: f64 = 2.0;

const TABLES: &str = "
    create table visits (id int primary key, day date, guest varchar(8), kind text, paid int);
    insert into visits select n, date '2020-01-01' + n % 1000, 'g' || n % 500, case when n % 10 = 0 then 'rare' else 'usual' end,
        nullif(n % 4, 0) from generate_series(1, 10000) n;
    create table guests (name text primary key, country int);
    insert into guests select 'g' || n, n % 20 from generate_series(0, 4999) n;
    create table regulars (name text primary key, country int);
    insert into regulars select 'g' || n, n % 20 from generate_series(0, 499) n;
    create table lines (visit int, line int, primary key (visit, line));
    insert into lines select n / 4, n % 4 from generate_series(4, 8003) n;
    create table places as select n % 200 as town, n % 200 / 10 as county, n % 7 as kind from generate_series(1, 10000) n;
    create statistics on town, county, kind from places;
    analyze";

const QUERIES: [&str; 18] = [
    "select * from visits where day between '2021-05-01' and '2021-05-07'",
    "select * from visits where day >= '2021-05-01' and paid is not null and day < '2021-06-01'",
    "select * from visits where kind = 'rare' or kind = 'other'",
    "select * from visits where paid is null",
    "select * from visits where kind like 'ra%'",
    "with kept as materialized (select * from visits) select * from kept",
    "with kept as materialized (select * from visits) select * from kept where kind = 'rare'",
    "select * from (select kind from visits union all select kind from visits offset 0) s where kind = 'rare'",
    "select guest, count(*) from visits group by guest",
    "select extract(year from day), count(*) from visits group by 1",
    "select * from visits join regulars on name = guest where country = 3",
    "select * from guests left join visits on name = guest where id is null",
    "select * from guests where exists (select from visits where name = guest)",
    "select * from lines a join lines b using (visit, line)",
    "select * from places where town = 31 and county = 3",
    "select * from places where town = 31 and county = 3 and kind = 2",
    "select * from places where county = 3 and kind = 2",
    "select town, county, count(*) from places group by 1, 2",
];

#[test]
fn estimates_are_near_the_rows() {
    let process = Process::start();
    let mut session = Raw::session(process.sql);
    done(&session.query(TABLES));
    let mut wrong = Vec::new();
    for query in QUERIES {
        let plan = ask(&mut session, &format!("explain (format json) {query}"));
        let plan: serde_json::Value = serde_json::from_str(&plan).expect("a document");
        let estimated = plan[0]["Plan"]["Plan Rows"].as_f64().expect("an estimate");
        let rows: f64 = ask(&mut session, &format!("select count(*) from ({query}) q")).parse().expect("a number");
        if (estimated / rows).max(rows / estimated) > FACTOR_MAX {
            wrong.push(format!("{estimated} for {rows}: {query}"));
        }
    }
    assert_eq!(wrong, [""; 0]);
}
