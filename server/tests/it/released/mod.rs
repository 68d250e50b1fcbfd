//! The two promises to users of a release: its data opens whole, and what programs were written against is still there.
//!
//! The releases' data and the lists of their interfaces lie beside the repository, in `../shared/released`. Without that folder
//! these tests say so and are skipped, or fail if `CI` is `true`.

mod data;
mod interface;
mod newest_features;
mod slot;

use std::path::{Path, PathBuf};

use crate::process::skip;

fn folder() -> Option<PathBuf> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../shared/released");
    if !folder.is_dir() {
        assert!(std::env::var_os("CI").is_none_or(|value| value != "true"), "{} is missing", folder.display());
        skip(&format!("there is no folder {}", folder.display()));
        return None;
    }
    Some(folder)
}
