# shellcheck shell=bash
# Starts three nodes of ShardDB beside PostgreSQL with two standbys, of which one must confirm. To be sourced.
# Sets, beside what beside_postgres.sh does: ports and their_ports, three of each, and nodes (ShardDB's process ids).
# With BASELINE_BINARY, three nodes of that build take PostgreSQL's place.
# shellcheck disable=SC2034 # The variables are for whoever sources this.
# shellcheck source=bench/beside_postgres.sh
. bench/beside_postgres.sh

stop_all() {
    local standby
    for standby in 1 2; do
        "${as_postgres[@]}" "$postgres/pg_ctl" -D "$work/pg/standby$standby" -m immediate stop >/dev/null 2>&1 || true
    done
    stop_both
}

start_standbys() {
    local standby
    trap stop_all EXIT
    for standby in 1 2; do
        "${as_postgres[@]}" "$postgres/pg_basebackup" -h 127.0.0.1 -p "$pg_port" -U postgres -D "$work/pg/standby$standby" \
            --write-recovery-conf --checkpoint fast
        # They listen on nothing but a socket in their own folder.
        "${as_postgres[@]}" "$postgres/pg_ctl" -D "$work/pg/standby$standby" -w -l "$work/pg/log$standby" -o \
            "-c listen_addresses='' -c unix_socket_directories=$work/pg/standby$standby -c shared_buffers=1GB -c max_connections=200" \
            start >/dev/null
    done
    sql "$pg_port" -c "ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (*)'" -c 'SELECT pg_reload_conf()' >/dev/null
    for _ in $(seq 100); do
        [ "$(sql "$pg_port" -c "SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum'")" != 2 ] || return 0
        sleep 0.1
    done
    echo "PostgreSQL lacks its two standbys" >&2
    exit 1
}

# Joins two nodes to the one of that name. Sets: ports, nodes (their process ids).
start_cluster() {
    local node founder
    await_node "$1"
    ports=("$sql_port") nodes=("$2") founder=$rpc_address
    for node in second third; do
        start_node "$1-$node" --join "$founder"
        ports+=("$sql_port") nodes+=("$server")
    done
    await_replicas "${ports[0]}"
}

first_node=$server
if [ -n "${BASELINE_BINARY:-}" ]; then
    sharddb=$BASELINE_BINARY start_cluster baseline "${servers[0]}"
    their_ports=("${ports[@]}")
else
    start_standbys
    their_ports=("$pg_port" "$pg_port" "$pg_port")
fi
start_cluster sharddb "$first_node"
