//! The runner's command. Exits with 0 if every record is the same, 1 if any is wrong or failed, and 2 if it cannot run.

use std::{env, io, process::ExitCode};

use clap::Parser;
use sharddb_sqllogictest::Options;

#[expect(clippy::print_stderr, reason = "a command reports its errors there")]
fn main() -> ExitCode {
    let options = Options::parse();
    // Cargo puts all binaries of a profile into one folder.
    let server = env::current_exe().unwrap_or_default().with_file_name("sharddb");
    match options.run(&server, &mut io::stdout()) {
        Ok(counts) if counts.passed() => ExitCode::SUCCESS,
        Ok(_) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::from(2)
        }
    }
}
