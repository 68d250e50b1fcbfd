//! Runs the corpus of `sqllogictest/` as tests of this package, the only one for which cargo builds the server.

use std::path::Path;

fn main() {
    slt::test_corpus(Path::new(env!("CARGO_BIN_EXE_sharddb")));
}
