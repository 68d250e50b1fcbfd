//! Has the linker put the functions that transactions run side by side, in an optimized build.
//!
//! They are a few megabytes among ninety. Spread out, nearly each has a page of its own, and a statement keeps missing the processor's
//! TLB. `scripts/hot-functions` makes the list. A name in it that no longer exists does no harm.

use std::{
    env, fs, io,
    path::{Path, PathBuf},
    process::Command,
};

const HOT_FUNCTIONS: &str = "hot_functions.txt";

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed={HOT_FUNCTIONS}");
    if variable("PROFILE")? != "release" {
        return Ok(());
    }
    let folder = PathBuf::from(variable("OUT_DIR")?);
    let script = folder.join("hot_functions.ld");
    fs::write(&script, linker_script(&fs::read_to_string(HOT_FUNCTIONS)?))?;
    let argument = format!("-T{}", script.display());
    if links_with(&argument, &folder)? {
        println!("cargo::rustc-link-arg-bins={argument}");
    } else {
        println!("cargo::warning=only LLD can order the server's functions; without that it is a few percent slower");
    }
    Ok(())
}

fn variable(name: &str) -> io::Result<String> {
    env::var(name).map_err(|error| io::Error::other(format!("{name}: {error}")))
}

/// LLD's list of symbols takes no wildcards, but a script does, and each function has a section that is named after it.
fn linker_script(functions: &str) -> String {
    let sections = functions.lines().flat_map(|name| ["\n.text.", name]).collect::<String>();
    format!("OVERWRITE_SECTIONS {{ .text : {{ *({sections}\n) *(.text .text.*) }} }}\n")
}

/// Whether the linker of this build takes the argument for an empty program.
fn links_with(argument: &str, folder: &Path) -> io::Result<bool> {
    let source = folder.join("probe.rs");
    fs::write(&source, "fn main() {}")?;
    let mut rustc = Command::new(variable("RUSTC")?);
    rustc.arg(source).arg("--out-dir").arg(folder).args(["--target", &variable("TARGET")?]);
    rustc.args(variable("CARGO_ENCODED_RUSTFLAGS")?.split('\x1f').filter(|flag| !flag.is_empty()));
    rustc.args(variable("RUSTC_LINKER").map(|linker| format!("-Clinker={linker}")));
    Ok(rustc.arg(format!("-Clink-arg={argument}")).output()?.status.success())
}
