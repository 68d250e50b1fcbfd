//! Compiles the calls to RocksDB that its C interface lacks.

fn main() {
    #[cfg(feature = "rocksdb")]
    {
        const SOURCE: &str = "src/rocks/env.cc";
        println!("cargo::rerun-if-changed={SOURCE}");
        let bindings = std::env::var("DEP_ROCKSDB_CARGO_MANIFEST_DIR").expect("librocksdb-sys names its directory");
        let mut build = cc::Build::new();
        // As RocksDB itself is built: its headers differ without NDEBUG.
        build.cpp(true).std("c++20").define("NDEBUG", None).include(format!("{bindings}/rocksdb/include"));
        build.file(SOURCE).compile("sharddb_rocks_env");
    }
}
