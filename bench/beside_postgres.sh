# Starts PostgreSQL and one node of ShardDB side by side on the same disk, with every commit synced. To be sourced.
# Sets, beside what common.sh does: pg_port, sd_port, server (ShardDB's process id).
#
# POSTGRESQL_BIN names the folder of another PostgreSQL than the installed one. BASELINE_BINARY names another build of ShardDB, which then
# takes PostgreSQL's place and port.

if [ -n "${BASELINE_BINARY:-}" ]; then
    . bench/common.sh
    echo "the figures for PostgreSQL are those of $("$BASELINE_BINARY" --version)"
    sharddb=$BASELINE_BINARY start_node baseline
    pg_port=$sql_port
    start_node sharddb
    sd_port=$sql_port
    return
fi

postgres=${POSTGRESQL_BIN:-$(ls -d /usr/lib/postgresql/*/bin 2>/dev/null | tail -1)}
[ -n "$postgres" ] || { echo "PostgreSQL's server is not installed (Debian: apt-get install postgresql)" >&2; exit 1; }
. bench/common.sh

as_postgres=()
mkdir "$work/pg"
if [ "$(id -u)" -eq 0 ]; then
    as_postgres=(runuser -u postgres --)
    chown postgres "$work/pg"
fi
stop_both() {
    "${as_postgres[@]}" "$postgres/pg_ctl" -D "$work/pg/data" -m immediate stop >/dev/null 2>&1 || true
    stop
}
trap stop_both EXIT

"${as_postgres[@]}" "$postgres/initdb" -D "$work/pg/data" -U postgres --auth=trust --encoding=UTF8 --locale=C >/dev/null
pg_port=$(python3 -c 'import socket; s = socket.socket(); s.bind(("127.0.0.1", 0)); print(s.getsockname()[1])')
"${as_postgres[@]}" "$postgres/pg_ctl" -D "$work/pg/data" -w -l "$work/pg/log" -o \
    "-p $pg_port -c listen_addresses=127.0.0.1 -c unix_socket_directories=$work/pg -c fsync=on -c shared_buffers=4GB -c max_connections=200" \
    start >/dev/null

start_node sharddb
sd_port=$sql_port
