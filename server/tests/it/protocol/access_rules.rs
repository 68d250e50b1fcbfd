//! `pg_hba.conf` in the data directory, and rules that are set for the cluster.

use std::fs;

use super::{
    local_socket::socket_directory,
    login::{connect, refused},
    server::{done, state, value},
};
use crate::{
    cluster::Cluster,
    process::{Process, command, data, directory, refusal, start_arguments},
    raw::Raw,
};

#[test]
fn rules_decide_who_comes_in_and_how() {
    let process = Process::start();
    let file = process.data().join("pg_hba.conf");
    let mut owner = Raw::session(process.sql);
    for sql in [
        "create role staff nologin",
        "create role bert login password 'secret' in role staff",
        "create role eve login",
        "create database shop",
    ] {
        done(&owner.query(sql));
    }
    fs::write(
        &file,
        "# who   where\n\
         local  all      all                 peer\n\
         host   shop     all       samehost  reject\n\
         host   all      postgres  127.0.0.1/32  trust\n\
         host   all      +staff    all       scram-sha-256\n",
    )
    .expect("written");
    // Nothing has changed yet.
    assert_eq!(connect(&process, "postgres", Some("any")), refused("28P01"));
    assert_eq!(value(&owner.query("select pg_reload_conf()")).as_deref(), Some("t"));
    assert_eq!(connect(&process, "postgres", None), Ok(()));
    assert_eq!(connect(&process, "bert", Some("secret")), Ok(()));
    assert_eq!(connect(&process, "bert", Some("other")), refused("28P01"));
    assert_eq!(connect(&process, "eve", None), refused("28000"));
    let shown = "select string_agg(concat_ws(' ', line_number, type, database, user_name, address, netmask, auth_method), \
                 '; ' order by line_number) from pg_hba_file_rules";
    let expected = "2 local {all} {all} peer; 3 host {shop} {all} samehost reject; \
                    4 host {all} {postgres} 127.0.0.1 255.255.255.255 trust; 5 host {all} {+staff} all scram-sha-256";
    assert_eq!(value(&owner.query(shown)).as_deref(), Some(expected));

    // A mistake changes nothing, and can be seen.
    fs::write(&file, "host all all all trust\nhost all all all magic\n").expect("written");
    process.signal("HUP");
    done(&owner.query("select pg_reload_conf()"));
    assert_eq!(connect(&process, "eve", None), refused("28000"));
    let error = "select line_number || ': ' || error from pg_hba_file_rules where error is not null";
    let expected = "2: invalid authentication method \"magic\"";
    assert_eq!(value(&owner.query(error)).as_deref(), Some(expected));

    // With it the server does not start.
    process.signal("TERM");
    let (_, directory) = process.wait();
    let mut start = command();
    start.args(start_arguments(&data(&directory)));
    assert!(refusal(start).contains("in line 2 of"));
}

#[test]
fn rules_of_the_cluster_count_on_every_node_behind_those_of_its_file() {
    let mut cluster = Cluster::start(2);
    let mut owner = Raw::session(cluster.nodes[0].sql);
    done(&owner.query("create role eve login; create role bert login"));
    let wrong = owner.query("alter system set hba_rules = 'host all all all magic'");
    assert_eq!(state(&wrong), "22023");
    done(&owner.query("alter system set hba_rules = 'host all eve all reject\nhost all eve,postgres all trust'"));
    for node in &cluster.nodes {
        assert_eq!(connect(node, "postgres", None), Ok(()));
        assert_eq!([connect(node, "eve", None), connect(node, "bert", None)], [refused("28000"), refused("28000")]);
    }

    fs::write(cluster.nodes[0].data().join("pg_hba.conf"), "host all eve all trust\n").expect("written");
    done(&owner.query("select pg_reload_conf()"));
    assert_eq!(connect(&cluster.nodes[0], "eve", None), Ok(()));
    let shown = "select string_agg(concat_ws(' ', line_number, user_name, auth_method), '; ') from pg_hba_file_rules";
    assert_eq!(value(&owner.query(shown)).as_deref(), Some("1 {eve} trust; {eve} reject; {eve,postgres} trust"));

    let second = cluster.nodes.remove(1).restart();
    assert_eq!(connect(&second, "bert", None), refused("28000"));
    done(&owner.query("alter system reset hba_rules"));
    assert_eq!(connect(&second, "bert", None), Ok(()));
}

#[test]
fn rules_count_unless_everybody_is_trusted_and_idle_ones_are_named() {
    for (mode, idle, eve, bert) in
        [("trust", "host\nlocal\nhost\n", Ok(()), Ok(())), ("password", "local\n", refused("28000"), refused("28P01"))]
    {
        let process = Process::start_with(directory(), &["--auth", mode]);
        let socket = format!("host={} port={} user=postgres", socket_directory(&process).display(), process.sql.port());
        let as_owner = |sql: &str| {
            let said =
                std::process::Command::new("psql").args(["-XAtw", "-c", sql, &socket]).output().expect("psql starts");
            assert!(said.status.success(), "{said:?}");
            String::from_utf8([said.stdout, said.stderr].concat()).expect("text")
        };
        as_owner("create role eve login password 'secret'; create role bert login password 'secret'");
        let said = as_owner(
            "alter system set hba_rules = 'host all eve all reject\nlocal all all reject\nhost all all all trust'",
        );
        assert!(said.contains("WARNING:  in line 2 of the access rules: not applied"), "{said}");
        assert!(said.contains("in line 3") && said.contains("in line 1") == (mode == "trust"), "{said}");
        assert_eq!(as_owner("select type from pg_hba_file_rules where error like 'not applied%'"), idle);
        assert_eq!(connect(&process, "eve", Some("secret")), eve);
        assert_eq!(connect(&process, "bert", Some("secret")), Ok(()));
        assert_eq!(connect(&process, "bert", Some("other")), bert);
    }
}
