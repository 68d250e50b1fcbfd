//! Privileges of roles that have really logged in, of the past, and on what only a cluster has. What PostgreSQL has, too, and one
//! connection can ask is in the corpus (`sql/privileges`).

use crate::{
    process::Process,
    protocol::server::{done, state, value},
    raw::{Answer, Raw, startup},
};

/// A server with the ordinary role `ann`, who may create in `public`, and a superuser's session.
fn server() -> (Process, Raw) {
    let process = Process::start();
    let mut admin = Raw::session(process.sql);
    done(&admin.query("create role ann login; create role staff; grant create on schema public to ann"));
    (process, admin)
}

/// Logs `ann` in with further parameters; answers what comes until the session is ready, or has ended.
fn log_in(process: &Process, parameters: &str) -> (Raw, Vec<Answer>) {
    let mut raw = Raw::connect(process.sql);
    raw.send(&startup(3 << 16, format!("user\0ann\0database\0postgres\0{parameters}\0").as_bytes()));
    let answers = std::iter::from_fn(|| raw.answer()).take_while(|answer| answer.tag != b'Z').collect();
    (raw, answers)
}

fn ann(process: &Process) -> Raw {
    log_in(process, "").0
}

fn one(raw: &mut Raw, sql: &str) -> String {
    let answers = raw.query(sql);
    done(&answers);
    value(&answers).expect("a value")
}

#[test]
fn no_way_of_setting_gives_a_role_that_set_would_refuse() {
    let (process, mut admin) = server();
    done(&admin.query("alter database postgres owner to ann"));
    for (name, value) in [
        ("role", "postgres"),
        ("ROLE", "staff"),
        ("session_authorization", "postgres"),
        ("Session_Authorization", "staff"),
        ("session_replication_role", "replica"),
    ] {
        for parameters in [format!("{name}\0{value}\0"), format!("options\0-c {name}={value}\0")] {
            assert_eq!(state(&log_in(&process, &parameters).1), "42501", "{parameters}");
        }
        let (mut raw, clause) = (ann(&process), format!("set \"{name}\" = {value}"));
        for sql in [
            clause.clone(),
            format!("select set_config('{name}', '{value}', false)"),
            format!("create function f() returns int {clause} language sql as 'select 1'; select f()"),
        ] {
            assert_eq!(state(&raw.query(&sql)), "42501", "{sql}");
        }
        for holder in ["role ann", "database postgres"] {
            // A role's name may be stored; it is of no use.
            raw.query(&format!("alter {holder} {clause}"));
            let now = "select concat(current_user, session_user, current_setting('session_replication_role'))";
            assert_eq!(one(&mut ann(&process), now), "annannorigin", "{holder} {clause}");
            done(&admin.query(&format!("alter {holder} reset all")));
        }
    }
}

#[test]
fn a_member_may_begin_as_its_role_and_goes_back_to_it() {
    let (process, mut admin) = server();
    done(&admin.query("grant staff to ann; alter role ann set log_statement = 'all'"));
    let mut raw = log_in(&process, "role\0staff\0").0;
    assert_eq!(one(&mut raw, "select concat(current_user, current_setting('log_statement'))"), "staffall");
    assert_eq!(one(&mut raw, "set role none; select current_user"), "ann");
    assert_eq!(one(&mut raw, "reset role; select current_user"), "staff");
    done(&admin.query("revoke staff from ann"));
    done(&raw.query("discard all"));
    assert_eq!(one(&mut raw, "select current_user"), "ann");
}

#[test]
fn a_session_has_what_its_own_role_has_now() {
    let (process, mut admin) = server();
    done(&admin.query("alter role ann superuser"));
    let mut raw = ann(&process);
    done(&admin.query("alter role ann nosuperuser"));
    let reserved = ["alter system reset all", "set log_statement = 'all'", "show hba_rules", "table pg_authid"];
    let is_ordinary = |raw: &mut Raw| reserved.iter().all(|sql| state(&raw.query(sql)) == "42501");
    assert!(is_ordinary(&mut raw));
    // Its name passes to a superuser.
    done(&admin.query("alter role ann rename to anna; create role ann superuser"));
    assert_eq!(state(&raw.query("set role ann")), "42501");
    assert!(is_ordinary(&mut raw));
    done(&admin.query("drop owned by anna; drop role anna"));
    assert!(is_ordinary(&mut raw));
    assert_eq!(state(&admin.query("alter role postgres nosuperuser")), "0A000");
}

#[test]
fn the_past_is_read_with_the_privileges_of_now() {
    let (process, mut admin) = server();
    done(&admin.query(
        "create table revoked (v int); create table dropped (v int); create table granted (v int); create table by_role (v int);
         create table policed (v int); create table swapped (a int, b int);
         insert into granted values (1); insert into policed values (1), (2); insert into swapped values (1, 2);
         create view narrowed as table policed;
         grant select on revoked, dropped, policed, swapped to ann; grant select on by_role to staff; grant staff to ann",
    ));
    let then = one(&mut admin, "select clock_timestamp() from pg_sleep(0.05)");
    done(&admin.query(
        "select pg_sleep(0.05);
         revoke all on revoked, dropped from ann; drop table dropped; grant select on granted to ann; revoke staff from ann;
         alter table policed enable row level security; create policy small on policed using (v < 2);
         create or replace view narrowed as select * from policed where v > 1; grant select on narrowed to ann;
         alter table swapped rename a to c; alter table swapped rename b to a;
         alter table swapped enable row level security; create policy small on swapped using (a < 2)",
    ));
    let mut raw = ann(&process);
    for table in ["revoked", "dropped", "by_role", "swapped"] {
        let sql = format!("select count(*) from {table} as of system time '{then}'");
        assert_eq!(state(&raw.query(&sql)), "42501", "{table}");
        done(&admin.query(&sql));
    }
    done(&admin.query(
        "create function moment() returns text immutable return '-1s'; revoke all on function moment from public",
    ));
    assert_eq!(state(&raw.query("select from granted as of system time (moment())")), "42501");
    done(&raw.query(&format!("begin as of system time '{then}'")));
    for table in ["granted", "policed", "narrowed"] {
        assert_eq!(one(&mut raw, &format!("select count(*) from {table}")), "1", "{table}");
    }
    done(&admin.query("revoke all on granted from ann"));
    assert_eq!(state(&raw.query("select count(*) from granted")), "42501");
}

#[test]
fn an_ordinary_role_has_a_quota_of_shards() {
    let (process, mut admin) = server();
    let mut raw = ann(&process);
    let create = |kind: &str, name: &str, shards: u16| {
        format!("create {kind} table {name} (id int primary key) with (shards = {shards})")
    };
    assert_eq!(state(&raw.query(&create("temporary", "t", 65))), "53400");
    assert_eq!(state(&raw.query(&create("", "t", 1024))), "53400");
    done(&admin.query("alter system set max_shards_per_role = 10"));
    done(&admin.query(&create("", "large", 12)));
    done(&raw.query(&create("", "a", 6)));
    done(&raw.query("create table beside (id int primary key) with (colocate_with = 'a')"));
    assert_eq!(state(&raw.query(&create("temporary", "b", 5))), "53400");
    done(&raw.query(&create("", "b", 4)));
    // Shards outlive their tables, so those count, too; but they can be used again.
    done(&raw.query("drop table a, beside, b"));
    assert_eq!(state(&raw.query(&create("", "c", 7))), "53400");
    done(&raw.query(&create("", "c", 6)));
}
