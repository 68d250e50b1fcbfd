//! Generates the service, and the descriptors that reflection serves.

use std::{env, error::Error, fs, path::Path};

const FOLDER: &str = "../../proto";
const FILE: &str = "sharddb/kv/v1/kv.proto";

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo:rerun-if-changed={FOLDER}/{FILE}");
    let mut compiler = protox::Compiler::new([FOLDER])?;
    compiler.include_source_info(true).open_file(FILE)?;
    fs::write(Path::new(&env::var("OUT_DIR")?).join("descriptors.bin"), compiler.encode_file_descriptor_set())?;
    tonic_prost_build::configure().build_client(false).bytes(".").compile_fds(compiler.file_descriptor_set())?;
    Ok(())
}
