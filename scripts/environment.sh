# shellcheck shell=bash
# To be sourced, at the root of the checkout, by every script that builds the server to run it on this machine. Since they
# all build with the same variables, none makes another compile anything again.

# Outside the checkout, so that a fresh clone finds the dependencies compiled.
export CARGO_TARGET_DIR="${CARGO_TARGET_DIR:-$HOME/.cache/sharddb/target}"

# For the compiler's allocator, jemalloc. With transparent huge pages rustc takes about a tenth less processor time.
export MALLOC_CONF="${MALLOC_CONF-thp:always,metadata_thp:always}"

if [ -z "${ROCKSDB_LIB_DIR:-}${ROCKSDB_COMPILE:-}" ] && command -v micromamba >/dev/null; then
    if ROCKSDB_LIB_DIR=$(scripts/prebuilt-rocksdb); then
        export ROCKSDB_LIB_DIR
    else
        unset ROCKSDB_LIB_DIR
        echo "no prebuilt RocksDB could be installed, so it is compiled from source" >&2
    fi
fi
