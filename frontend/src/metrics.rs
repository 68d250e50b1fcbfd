//! Counters of all connections.

use telemetry::Counter;

macro_rules! metrics {
    ($($(#[doc = $doc:literal])* $name:ident,)*) => {
        /// Counters since the start of the process, except for `connections` and `portals`, which count those open now.
        #[derive(Debug, Default)]
        pub struct Metrics {
            $($(#[doc = $doc])* pub(crate) $name: Counter,)*
        }

        impl Metrics {
            /// Name, description and present value of each.
            pub fn read(&self) -> Vec<(&'static str, &'static str, u64)> {
                vec![$((stringify!($name), concat!($($doc),*), self.$name.read()),)*]
            }
        }
    };
}

metrics! {
    /// Client sessions open now
    connections,
    /// Named portals open now
    portals,
    /// Client sessions opened
    connections_opened,
    /// Connections refused: too many, or not authenticated
    connections_refused,
    /// Statements run
    statements,
    /// Errors answered to clients
    errors,
    /// Rows answered to clients
    rows_sent,
    /// Bytes received from clients
    bytes_received,
    /// Bytes sent to clients
    bytes_sent,
    /// Cancel requests that named a session
    cancel_requests,
    /// Sessions that ended by a panic: each is a bug
    panics,
}

static METRICS: std::sync::LazyLock<Metrics> = std::sync::LazyLock::new(Metrics::default);

/// The counters of this process.
pub fn metrics() -> &'static Metrics {
    &METRICS
}

impl Metrics {
    /// Errors answered to clients so far.
    pub fn errors(&self) -> u64 {
        self.errors.read()
    }

    /// Client sessions open now.
    pub fn connections(&self) -> u64 {
        self.connections.read()
    }
}
