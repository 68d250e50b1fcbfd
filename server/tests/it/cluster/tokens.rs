//! Who may become a node once a role has a password.

use std::{fs, os::unix::fs::PermissionsExt};

use super::{Cluster, client, metric, rpc_address};
use crate::process::{Process, command, data, directory, refusal, start_arguments};

#[tokio::test(flavor = "multi_thread")]
async fn once_a_role_has_a_password_a_new_node_needs_the_join_token() {
    let mut cluster = Cluster::one();
    cluster.join();
    let founder = client(&cluster.nodes[0]).await;
    founder.batch_execute("CREATE ROLE owner LOGIN PASSWORD 'secret'").await.expect("a role");
    let refused = |asked: &Process, further: &[&str]| {
        let (place, mut start) = (directory(), command());
        start.args(start_arguments(&data(&place))).args(["--join", &rpc_address(asked)]).args(further);
        refusal(start)
    };
    for asked in &cluster.nodes {
        let said = refused(asked, &[]);
        assert!(said.contains("a role has a password") && said.contains("--join-token-file"), "{said}");
    }
    let other = tempfile::NamedTempFile::new().expect("a file");
    fs::write(other.path(), "0".repeat(64)).expect("written");
    let said = refused(&cluster.nodes[0], &["--join-token-file", &other.path().to_string_lossy()]);
    assert!(said.contains("the join token is not that of the node there"), "{said}");

    // The second node was handed the token when it joined without one.
    let token = cluster.nodes[1].data().join("JOIN_TOKEN");
    assert_eq!(token.metadata().expect("a file").permissions().mode() & 0o777, 0o600);
    let arguments = ["--join", &rpc_address(&cluster.nodes[0]), "--join-token-file", &token.to_string_lossy()];
    // It keeps the token, and needs the flag only once.
    let third = Process::start_with(directory(), &arguments).restart();
    assert_eq!(metric(&third, "sharddb_cluster_version"), metric(&third, "sharddb_binary_version"));
    let nodes = founder.query_one("SELECT count(*) FROM sharddb.nodes", &[]).await.expect("nodes");
    assert_eq!(nodes.get::<_, i64>(0), 3);
}
