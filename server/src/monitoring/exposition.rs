//! Metrics in Prometheus' text format.

use prometheus_client::{
    encoding::prometheus_text,
    metrics::{counter::ConstCounter, gauge::ConstGauge},
    registry::Registry,
};
use session::Engine;

use super::{ClusterGauges, cluster_gauges::ClusterValues};
use crate::{Volume, system::resident_bytes, volumes::Volumes};

/// What the text says of a number.
#[derive(Clone, Copy, Debug)]
enum Kind {
    /// Goes up and down.
    Gauge,
    /// Only goes up.
    Counter,
}

/// Name, help and kind of a number that is summed over the node's volumes.
type Sum = (&'static str, &'static str, Kind, fn(&Volume) -> u64);

const SUMS: [Sum; 14] = [
    ("raft_log_records", "Records appended to the Raft log", Kind::Counter, |it| it.log_statistics().records),
    ("raft_log_bytes", "Bytes written to the Raft log", Kind::Counter, |it| it.log_statistics().bytes),
    ("raft_log_syncs", "Syncs of the Raft log", Kind::Counter, |it| it.log_statistics().syncs),
    (
        "raft_messages",
        "Messages that shards and the meta group have sent to other nodes for consensus",
        Kind::Counter,
        Volume::raft_messages,
    ),
    ("raft_elections", "Elections begun because a leader was silent", Kind::Counter, |it| it.raft().elections()),
    ("raft_snapshots", "Snapshots that replicas have fetched from other nodes", Kind::Counter, |it| {
        it.raft().snapshots()
    }),
    ("columnar_disk_bytes", "Files of the columnar cache", Kind::Gauge, |it| it.node().columnar_disk_bytes()),
    ("shards", "Shards of this node", Kind::Gauge, |it| it.node().shards().len() as u64),
    ("leaders", "Shards that this node leads", Kind::Gauge, |it| it.node().served().len() as u64),
    ("meta_leader", "1 where the meta group's leader is", Kind::Gauge, |it| it.leads_meta().into()),
    ("locked_keys", "Keys with a row lock", Kind::Gauge, |it| it.node().statistics().locked_keys as u64),
    ("lock_waiters", "Lock requests waiting", Kind::Gauge, |it| it.node().statistics().lock_waiters as u64),
    ("intents", "Provisional writes that are not resolved", Kind::Gauge, |it| it.node().statistics().intents),
    ("follower_reads", "Reads that replicas answered without leading", Kind::Counter, |it| {
        it.node().statistics().follower_reads
    }),
];

/// Everything this process knows of itself, and of the cluster if it leads the meta group.
pub(crate) async fn text(volumes: &Volumes, engine: Option<&Engine>, gauges: &ClusterGauges) -> String {
    let of_cluster = match engine.filter(|_| volumes.iter().any(Volume::leads_meta)) {
        Some(engine) => gauges.read(engine).await,
        None => ClusterValues::default(),
    };
    let mut exposition = Exposition(Registry::with_prefix("sharddb"));
    exposition.collect(volumes, engine);
    exposition.cluster(of_cluster);
    exposition.0.register_collector(Box::new(telemetry::metrics::Latencies));
    let mut text = String::new();
    prometheus_text::encode(&mut text, &exposition.0).expect("a string takes any text");
    text
}

/// The values of one scrape.
struct Exposition(Registry);

impl Exposition {
    fn collect(&mut self, volumes: &Volumes, engine: Option<&Engine>) {
        for (name, help, value) in frontend::metrics().read() {
            let kind = if matches!(name, "connections" | "portals") { Kind::Gauge } else { Kind::Counter };
            self.number(name, help, kind, value);
        }
        if let Some(engine) = engine {
            self.engine(engine);
        }
        let all = volumes.with_shared();
        for (name, help, kind, of) in SUMS {
            self.number(name, help, kind, all.iter().map(|volume| of(volume)).sum());
        }
        let version = volumes.first().client().cluster_version().0;
        self.number("cluster_version", "The cluster version that this node has adopted", Kind::Gauge, version.into());
        let (help, newest) = ("The newest cluster version that this binary knows", proto::ClusterVersion::NEWEST.0);
        self.number("binary_version", help, Kind::Gauge, newest.into());
        let is_wrong = volumes.first().meta().clock_offset_ms().unsigned_abs() > proto::meta::CLOCK_TOLERANCE_MS;
        let help = "1 while the wall clock is so far from the cluster's time that it is not used";
        self.number("clock_wrong", help, Kind::Gauge, is_wrong.into());
        let help = "Disk space that writes may still use on the fullest volume; at 0 they are refused";
        self.number("disk_room_bytes", help, Kind::Gauge, disk_room(volumes));
        let failed = u64::from(volumes.iter().any(|volume| volume.failure().is_some()));
        self.number("storage_failed", "1 after a write or sync has failed", Kind::Gauge, failed);
        let damaged = all.iter().any(|volume| volume.disk().is_damaged.load(std::sync::atomic::Ordering::Relaxed));
        self.number("storage_damaged", "1 while a volume has damaged files", Kind::Gauge, damaged.into());
        if let Some(bytes) = resident_bytes() {
            self.number("resident_bytes", "Memory of the process", Kind::Gauge, bytes);
        }
        let heap = governor::heap::total() as u64;
        self.number("heap_bytes", "Allocated memory, apart from that of RocksDB", Kind::Gauge, heap);
        let help = "Blocks of memory allocated, apart from those of RocksDB";
        self.number("allocations", help, Kind::Counter, governor::heap::allocations());
    }

    fn cluster(&mut self, values: ClusterValues) {
        let numbers = [
            (
                "under_replicated_shards",
                "Shards with fewer working replicas than they should have",
                values.shards.under_replicated,
            ),
            ("unavailable_shards", "Shards without a working majority", values.shards.unavailable),
            ("failing_backup_schedules", "Backup schedules whose last attempt has failed", values.failing_schedules),
            ("lost_replication_slots", "Replication slots whose history is no longer kept", values.lost_slots),
        ];
        for (name, help, value) in numbers {
            self.number(name, &format!("{help}; only from the meta group's leader"), Kind::Gauge, value);
        }
    }

    fn engine(&mut self, engine: &Engine) {
        let queries = engine.queries();
        let numbers = [
            ("commits", "Transactions committed", engine.commits()),
            ("rollbacks", "Transactions rolled back", engine.rollbacks()),
            ("tasks", "Tasks of bulk work that this node has finished", engine.client().tasks().finished()),
            ("fragments", "Fragments sent to shards", queries.fragments_sent()),
            ("fragment_rows", "Rows that shards sent to the executor", queries.fragment_rows()),
            ("fragment_bytes", "Bytes of rows that shards sent to the executor", queries.fragment_bytes()),
            ("fragments_resumed", "Fragments gone on with after their shard was lost", queries.fragments_resumed()),
            ("fragment_batches", "Batches that shards sent to the executor", queries.fragment_batches()),
        ];
        for (name, help, value) in numbers {
            self.number(name, help, Kind::Counter, value);
        }
        let present = [
            ("queries_waiting", "Queries that wait until they may run", queries.queries_waiting()),
            ("query_bytes", "Memory that running queries and kept rows have reserved", queries.reserved_bytes() as u64),
            ("cached_plans", "Plans that are kept for all sessions", engine.cached_plans()),
            (
                "history_seconds",
                "How far back the retention and protected timestamps keep history",
                engine.client().history_seconds(),
            ),
            (
                "certificate_expiry_timestamp_seconds",
                "When the first of this node's certificates expires; 0 without any",
                engine.certificates().iter().map(|certificate| certificate.expires.unsigned_abs()).min().unwrap_or(0),
            ),
            ("remote_tasks", "Tasks that this node runs for others", engine.client().tasks().running() as u64),
            ("snapshots", "Snapshots in use", engine.client().snapshots_in_use() as u64),
            (
                "oldest_snapshot_seconds",
                "Age of the oldest snapshot in use; 0 without any",
                oldest_snapshot_seconds(engine),
            ),
        ];
        for (name, help, value) in present {
            self.number(name, help, Kind::Gauge, value);
        }
    }

    /// One number, named `sharddb_…`, counters `…_total`.
    fn number(&mut self, name: &str, help: &str, kind: Kind, value: u64) {
        match kind {
            Kind::Gauge => self.0.register(name, help.trim(), ConstGauge::new(value)),
            Kind::Counter => self.0.register(name, help.trim(), ConstCounter::new(value)),
        }
    }
}

fn oldest_snapshot_seconds(engine: &Engine) -> u64 {
    let now_ms = access::clock::micros_now().unsigned_abs() / 1000;
    engine.client().oldest_snapshot().map_or(0, |snapshot| now_ms.saturating_sub(snapshot.millis()) / 1000)
}

/// What writes may still use on the fullest volume that works.
pub(super) fn disk_room(volumes: &Volumes) -> u64 {
    let all = volumes.with_shared();
    all.iter().filter(|volume| volume.failure().is_none()).map(|volume| volume.disk().space.room()).min().unwrap_or(0)
}
