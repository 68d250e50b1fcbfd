//! The two promises to users of a release: its data opens whole, and what programs were written against is still there.
//!
//! The release's data directories and the list of its interface lie beside the repository, in `../shared/released`. Without that
//! folder these tests say so and are skipped.

mod data;
mod interface;

use std::path::{Path, PathBuf};

use crate::process::skip;

fn folder() -> Option<PathBuf> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../shared/released");
    if !folder.is_dir() {
        skip(&format!("there is no folder {}", folder.display()));
        return None;
    }
    Some(folder)
}
