//! Calls that fail, and what a disk keeps that could not be written.

mod support;

use std::os::unix::fs::MetadataExt;

use chaos_journal::{Loss, control::Failing};
use support::Machine;

const REFUSED: &str = "Input/output error (os error 5)";
const ALWAYS: Failing = Failing { writes: false, syncs: false, reads: false, half: None, period: 1 };

#[test]
fn only_what_is_to_fail_fails() {
    let commands = ["append a x", "sync a", "read a", "rename a b", "sync ."];
    for (failing, refused) in [
        (ALWAYS, [false; 5]),
        (Failing { writes: true, ..ALWAYS }, [true, false, false, true, false]),
        (Failing { syncs: true, ..ALWAYS }, [false, true, false, false, true]),
        (Failing { reads: true, ..ALWAYS }, [false, false, true, false, false]),
    ] {
        let machine = Machine::new(&[("a", "text")]);
        machine.fail(failing);
        let said = machine.run(&commands);
        let expected = refused.map(|refused| if refused { REFUSED } else { "done" });
        assert_eq!(said, expected, "{failing:?}");
    }
}

#[test]
fn errors_of_the_system_stay_what_they_are() {
    let machine = Machine::new(&[("a", "text")]);
    let said = machine.run(&["read b", "write b 0 x", "rename b c", "unlink b", "mkdir a", "rmdir a", "sync b"]);
    let missing = "No such file or directory (os error 2)";
    let (exists, no_directory) = ("File exists (os error 17)", "Not a directory (os error 20)");
    assert_eq!(said, [missing, missing, missing, missing, exists, no_directory, missing]);
    machine.lose_power(Loss::Everything);
    assert_eq!(machine.files()["a"], "text");
}

#[test]
fn half_of_a_disk_fails() {
    let names = ["a", "b", "c", "d", "e", "f"];
    let machine = Machine::new(&names.map(|name| (name, "text")));
    let odd = names.map(|name| std::fs::metadata(machine.path("root").join(name)).expect("it is there").ino() % 2 == 1);
    machine.fail(Failing { writes: true, half: Some(true), ..ALWAYS });
    let commands = names.map(|name| format!("append {name} x"));
    let said = machine.run(&commands.each_ref().map(String::as_str));
    assert_eq!(said, odd.map(|odd| if odd { REFUSED } else { "done" }));
}

#[test]
fn one_in_so_many_fails() {
    let machine = Machine::new(&[("a", "")]);
    machine.fail(Failing { writes: true, period: 3, ..ALWAYS });
    let said = machine.run(&["append a x"; 9]);
    assert_eq!(said.iter().filter(|said| *said == REFUSED).count(), 3);
    assert_eq!(machine.files()["a"], "xxxxxx");
}

#[test]
fn what_a_failed_sync_should_have_written_is_lost_whatever_follows() {
    let machine = Machine::new(&[("a", "0123456789")]);
    machine.fail(Failing { syncs: true, ..ALWAYS });
    assert_eq!(machine.run(&["write a 0 lost", "sync a"]), ["done", REFUSED]);
    machine.fail(ALWAYS);
    machine.succeed(&["sync a", "write a 2 kept", "sync a", "write a 8 x"]);
    assert_eq!(machine.files()["a"], "lokept67x9");
    machine.lose_power(Loss::Everything);
    assert_eq!(machine.files()["a"], "01kept6789");
}
