//! What is left of the changes of a program that was cut off from its power.

mod support;

use chaos_journal::Loss;
use support::Machine;

/// What is left after some commands, on a disk that keeps nothing it need not keep.
fn left(before: &[(&str, &str)], commands: &[&str]) -> Vec<(String, String)> {
    let machine = Machine::new(before);
    machine.succeed(commands);
    machine.lose_power(Loss::Everything);
    machine.files().into_iter().collect()
}

fn expect(before: &[(&str, &str)], commands: &[&str], after: &[(&str, &str)]) {
    let after: Vec<_> = after.iter().map(|(name, text)| ((*name).to_owned(), (*text).to_owned())).collect();
    assert_eq!(left(before, commands), after, "{commands:?}");
}

#[test]
fn content_is_what_it_was_at_its_last_sync() {
    let before = [("a", "0123456789")];
    expect(&before, &["write a 2 xyz"], &before);
    expect(&before, &["write a 2 xyz", "sync ."], &before);
    expect(&before, &["write a 2 xyz", "sync a"], &[("a", "01xyz56789")]);
    expect(&before, &["append a tail"], &before);
    expect(&before, &["append a one", "sync a", "append a two"], &[("a", "0123456789one")]);
    expect(&before, &["write a 20 far"], &before);
    expect(&before, &["length a 3"], &before);
    expect(&before, &["length a 3", "sync a", "append a !"], &[("a", "012")]);
    expect(&before, &["length a 100000"], &before);
    expect(&before, &["create a"], &before);
    expect(&before, &["write a 0 xx", "sync a", "write a 1 yy", "length a 1", "append a zzz"], &[("a", "xx23456789")]);
}

#[test]
fn a_new_file_needs_two_syncs() {
    expect(&[], &["create a", "append a text"], &[]);
    expect(&[], &["create a", "append a text", "sync a"], &[]);
    expect(&[], &["create a", "append a text", "sync ."], &[("a", "")]);
    expect(&[], &["create a", "append a text", "sync a", "sync ."], &[("a", "text")]);
    expect(&[], &["create a", "sync .", "append a text", "sync a"], &[("a", "text")]);
    expect(&[("a", "text")], &["copy a b", "sync ."], &[("a", "text"), ("b", "")]);
}

#[test]
fn a_name_is_what_it_was_when_its_directory_was_synced() {
    let before = [("a", "one"), ("b", "two")];
    expect(&before, &["rename a c"], &before);
    expect(&before, &["rename a c", "sync c"], &before);
    expect(&before, &["rename a c", "sync ."], &[("b", "two"), ("c", "one")]);
    expect(&before, &["rename a b"], &before);
    expect(&before, &["rename a b", "sync ."], &[("b", "one")]);
    expect(&before, &["unlink a"], &before);
    expect(&before, &["unlink a", "sync ."], &[("b", "two")]);
    expect(&before, &["unlink a", "create a", "append a new", "sync a"], &before);
    expect(&before, &["link a c"], &before);
    expect(&before, &["link a c", "sync .", "unlink a"], &[("a", "one"), ("b", "two"), ("c", "one")]);
}

#[test]
fn a_file_replaced_by_rename_is_whole() {
    let commands = ["create n", "append n new", "sync n", "rename n a"];
    expect(&[("a", "old")], &commands, &[("a", "old")]);
    expect(&[("a", "old")], &[&commands[..], &["sync ."]].concat(), &[("a", "new")]);
    expect(&[("a", "old")], &["create n", "append n new", "rename n a", "sync ."], &[("a", "")]);
}

#[test]
fn a_directory_takes_along_what_is_in_it() {
    let inside = ["mkdir d", "create d/a", "append d/a text", "sync d/a", "sync d"];
    expect(&[], &inside, &[]);
    expect(&[], &[&inside[..], &["sync ."]].concat(), &[("d/", ""), ("d/a", "text")]);
    let kept = [&inside[..], &["sync ."]].concat();
    expect(&[], &[&kept[..], &["unlink d/a", "rmdir d"]].concat(), &[("d/", ""), ("d/a", "text")]);
    expect(&[], &[&kept[..], &["rmtree d"]].concat(), &[("d/", ""), ("d/a", "text")]);
    expect(&[], &[&kept[..], &["rename d e"]].concat(), &[("d/", ""), ("d/a", "text")]);
    expect(&[], &[&kept[..], &["rename d e", "unlink e/a", "sync e"]].concat(), &[("d/", "")]);
    expect(&[], &[&kept[..], &["rename d/a b", "sync ."]].concat(), &[("b", "text"), ("d/", "")]);
    expect(&[], &[&kept[..], &["rmtree d", "sync ."]].concat(), &[]);
}

#[test]
fn what_was_not_synced_outlives_its_process_and_no_more() {
    let machine = Machine::new(&[("a", "one"), ("b", "two")]);
    machine.succeed(&["write a 0 ONE", "rename b c", "append c more"]);
    machine.succeed(&["append a +", "create d", "unlink a", "sync c"]);
    assert_eq!(std::fs::read_to_string(machine.path("root/c")).expect("read"), "twomore");
    machine.lose_power(Loss::Everything);
    let left: Vec<_> = machine.files().into_iter().collect();
    assert_eq!(left, [("a".to_owned(), "one".to_owned()), ("b".to_owned(), "twomore".to_owned())]);
}

#[test]
fn a_disk_keeps_a_beginning_in_whole_sectors() {
    let commands: Vec<String> = (0..9).map(|number| format!("append a {}", number.to_string().repeat(1300))).collect();
    let commands: Vec<&str> = commands.iter().map(String::as_str).collect();
    let whole: String = (0..9).map(|number: usize| number.to_string().repeat(1300)).collect();
    let mut lengths = std::collections::BTreeSet::new();
    for seed in 0..20 {
        let machine = Machine::new(&[("a", "")]);
        machine.succeed(&commands);
        machine.lose_power(Loss::Tail(seed));
        let left = machine.files().remove("a").expect("it is there");
        assert!(whole.starts_with(&left), "{left}");
        lengths.insert(left.len());
    }
    assert!(lengths.iter().all(|length| length % 1300 == 0 || length % 512 == 0), "{lengths:?}");
    assert!(lengths.len() > 5 && lengths.iter().any(|length| length % 1300 != 0), "{lengths:?}");
}
