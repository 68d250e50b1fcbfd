//! Finding the library that writes journals.

use std::{env, fs, path::PathBuf};

/// What Cargo calls it.
pub const LIBRARY: &str = "libsharddb_chaos_preload.so";

/// The newest one beside this program or in the target directory that this program was built in.
pub fn built_library() -> Option<PathBuf> {
    let own = env::current_exe().ok()?;
    // What Cargo builds only because something depends on it stays in a folder for each configuration of its package.
    let builds = own.ancestors().find_map(|folder| fs::read_dir(folder.join("build/sharddb-chaos-preload")).ok());
    let built = builds.into_iter().flatten().flatten().map(|build| build.path().join("out").join(LIBRARY));
    let dated = |path: PathBuf| Some((path.metadata().ok()?.modified().ok()?, path));
    built.chain([own.with_file_name(LIBRARY)]).filter_map(dated).max().map(|(_, path)| path)
}
