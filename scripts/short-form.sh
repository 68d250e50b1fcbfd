# shellcheck shell=bash disable=SC2034
# What scripts/test leaves out without --all; it sources this file. A few tests take most of the time: those that move much data,
# and those that go through many cases. The short form leaves out many of the former, and takes a sample of the latter.

large_files=(dml/insert_many select/access_paths select/large_inputs extensions/pgcrypto_openpgp)
for file in "${large_files[@]}"; do
    corpus_skips+=(--skip "/$file")
done
left_out+=("the corpus's files ${large_files[*]}")

# Sharding has little part in these, or they are large.
unsharded=(catalog errors expressions extensions inheritance later_versions privileges relations roles routines row_security
    search sessions settings temporary types user_types wrong
    constraints/deep_cascades ddl/many_keys dml/loads select/many_correlated_runs)
for part in "${unsharded[@]}"; do
    corpus_skips+=(--skip "8_shards/$part")
done
left_out+=("on eight shards, the corpus's ${unsharded[*]}")

nextest_profile=short
export NEXTEST_TEST_THREADS=$((2 * $(nproc)))
left_out+=("the Rust tests that .config/nextest.toml names")

export SHARDDB_STRETCH_EVERY=8
left_out+=("for seven constructs in eight, the larger sizes of the stretch test")

export SHARDDB_SIM_EVERY=9
left_out+=("eight in nine of the simulations' usual seeds, but none that has found a fault")

export SHARDDB_QUERY_SEEDS=0..100
changed_seeds=0..80
left_out+=("the generated queries from seed 100 on, and the generated scripts from seed 80 on")

pytest_filter=(-m 'not slow')
left_out+=("the tests of the Python suites that are marked slow")

clients=(--quick)
left_out+=("the slowest clients")
