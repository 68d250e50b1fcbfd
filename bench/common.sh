# What the benchmarks share: a temporary directory, ShardDB's nodes on free ports with every commit synced, and numbers.
# To be sourced. Sets: work, sharddb. Ends only what it started.
#
# SHARDDB_BINARY names a server that is built already; otherwise the release one is built.

sharddb="${SHARDDB_BINARY:-}"
if [ -z "$sharddb" ]; then
    . scripts/environment.sh
    cargo build --release --quiet --package sharddb-server
    sharddb="$CARGO_TARGET_DIR/release/sharddb"
fi

work=$(mktemp -d "${TMPDIR:-/var/tmp}/sharddb-bench.XXXXXX")
chmod 755 "$work"
servers=()
stop() {
    # Waited for, so that the shell says nothing of their end and nobody writes to what is removed.
    [ ${#servers[@]} -eq 0 ] || { kill -9 "${servers[@]}"; wait "${servers[@]}"; } 2>/dev/null || true
    rm -rf "$work"
}
trap stop EXIT

# Starts a node's process; arguments go to `sharddb start`, the variable `rpc` may name its address for other nodes,
# and `launcher` a program that executes it.
# Sets: server (its process id).
launch_node() {
    local name=$1
    shift
    ${launcher:+"$launcher"} "$sharddb" start --data "$work/$name" --sql-addr 127.0.0.1:0 --rpc-addr "${rpc:-127.0.0.1:0}" \
        --http-addr 127.0.0.1:0 "$@" >"$work/$name.log" 2>&1 &
    server=$!
    servers+=("$server")
}
# Waits until it serves. Sets: sql_port, rpc_address.
await_node() {
    until grep -qs '^ready$' "$work/$1.log"; do
        kill -0 "$server" 2>/dev/null || { cat "$work/$1.log" >&2; exit 1; }
        sleep 0.1
    done
    sql_port=$(sed -n 's/.*postgresql:.*127\.0\.0\.1:\([0-9]*\).*/\1/p' "$work/$1.log")
    rpc_address=$(sed -n 's/^ *rpc *//p' "$work/$1.log")
}
start_node() { launch_node "$@"; await_node "$1"; }

# Waits until every shard of the cluster behind a port has all its replicas.
await_replicas() {
    until "$sharddb" cluster status --sql-addr "127.0.0.1:$1" | grep -q healthy; do sleep 0.2; done
}

# psql on a port, quiet and without decoration.
sql() { local port=$1; shift; psql -X -q -v ON_ERROR_STOP=1 -h 127.0.0.1 -p "$port" -U postgres -At "$@" postgres; }
# pgbench on a port.
on() { local port=$1; shift; pgbench -h 127.0.0.1 -p "$port" -U postgres "$@" postgres 2>&1; }
# Fills pgbench's tables behind a port.
fill() { on "$1" -i -q -s "$2" >"$work/init.log" || { cat "$work/init.log" >&2; exit 1; }; }
# Transactions a second of a run in which none failed.
tps() {
    local output
    if ! output=$(on "$1" --verbose-errors "${@:2}") || ! grep -q 'number of failed transactions: 0 ' <<<"$output"; then
        tail -n 50 <<<"$output" >&2
        # The logs go with the directory.
        tail -n 20 "$work"/*.log >&2
        exit 1
    fi
    sed -n 's/^tps = \([0-9.]*\).*/\1/p' <<<"$output"
}
# Ends the script unless pgbench's tables agree about all the money.
check_sums() {
    local agree
    agree=$(sql "$1" -c "
        SELECT (SELECT sum(abalance) FROM pgbench_accounts) = (SELECT sum(tbalance) FROM pgbench_tellers)
           AND (SELECT sum(tbalance) FROM pgbench_tellers) = (SELECT sum(bbalance) FROM pgbench_branches)
           AND (SELECT sum(bbalance) FROM pgbench_branches) = (SELECT coalesce(sum(delta), 0) FROM pgbench_history)")
    [ "$agree" = t ] || { echo "ShardDB's sums differ" >&2; exit 1; }
    echo "ShardDB's sums agree"
}

median() { printf '%s\n' "$@" | sort -g | sed -n "$((($# + 1) / 2))p"; }
ratio() { awk -v a="$1" -v b="$2" 'BEGIN { printf "%.2f", a / b }'; }
now() { date +%s.%N; }
# Seconds that a command takes; its output is dropped.
seconds_of() {
    local start
    start=$(now)
    "$@" >/dev/null
    awk -v a="$start" -v b="$(now)" 'BEGIN { printf "%.2f", b - a }'
}
