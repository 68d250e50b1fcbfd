# shellcheck shell=bash
# What the layout of the server's code is chosen by: a forum, none of whose statements is a benchmark's.
# To be sourced at the root of the checkout.

# shellcheck source=bench/common.sh
. bench/common.sh

# Longer names are cut, and stand for all instances of a generic function that begin so.
name_length_max=200

# Turns symbols into the patterns of server/hot_functions.txt. In a Rust symbol the hash of each crate changes with every dependency, and
# with its length the offsets of back references.
as_patterns() {
    sed -E "s/Cs[0-9A-Za-z]{8,11}_/Cs*_/g; s/B[0-9A-Za-z]{1,2}_/B*_/g; s/\.llvm\.[0-9]+\$//; s/([^ ]{$name_length_max})[^ ]+\$/\1/; s/\**\$/*/"
}

# Runs the forum on a new cluster of so many nodes, each run by way of the command that follows, and then stops the nodes in order.
train() {
    local nodes=$1 founder='' ports=() node mode clients
    shift
    for node in $(seq "$nodes"); do
        start_node "$nodes-$node" ${founder:+--join "$founder"}
        founder=${founder:-$rpc_address}
        ports+=("$sql_port")
    done
    [ "$nodes" -eq 1 ] || await_replicas "$sql_port"
    sql "$sql_port" -v shards="$nodes" -f scripts/training/forum.sql
    for mode in prepared simple; do
        for clients in 1 8; do
            # From node to node, since one leads the members' shard and the others do not.
            ports=("${ports[@]:1}" "${ports[0]}")
            "$@" tps "${ports[0]}" -n -T 2 -M "$mode" -c "$clients" -f scripts/training/forum_read.sql
            "$@" tps "${ports[0]}" -n -T 4 -M "$mode" -c "$clients" -f scripts/training/forum_read.sql@2 \
                -f scripts/training/forum_write.sql@3 -f scripts/training/forum_browse.sql@1
        done
    done >/dev/null
    kill "${servers[@]}"
    for node in "${servers[@]}"; do
        wait "$node"
    done
    servers=()
}
