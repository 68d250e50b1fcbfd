//! The codebooks of vector indexes: which index gets one, how it is trained, and when it no longer fits the rows.

use std::sync::Arc;

use access::{
    bind, eval,
    rows::{IndexPlan, PartDecoder, TableScanner, yield_point},
};
use catalog::{
    Catalog, IndexDescriptor, StoredCodebook, TableDescriptor,
    vector_keys::{self, Distance},
};
use functions::EvalContext;
use proto::ClusterVersion;
use sql_error::{SqlError, SqlResult};
use types::Oid;
use vectors::{Codebook, KMeans, Reservoir};

use crate::Env;

/// Fewer vectors share one list, since a search would read all lists anyway.
pub const TRAINED_ROWS_MIN: u64 = 5000;
/// Lists for each square root of the rows, with the usual `m`. More would take as long to choose among as they save.
const LISTS_PER_ROOT: f64 = 3.0;
const USUAL_M: usize = 16;
/// Sampled vectors for each list, which `ef_construction` sets, and the fewest that give a centroid.
const USUAL_SAMPLES: usize = 64;
const SAMPLES_MIN: usize = 4;
/// Every node holds the codebook, and each change of its table's descriptor writes it again.
const CODEBOOK_BYTES_MAX: usize = 2 << 20;
const SAMPLE_BYTES_MAX: usize = 192 << 20;
/// What a sampled vector takes beside its numbers.
const SAMPLE_OVERHEAD: usize = 64;
/// Sampled vectors that measure a codebook and do not train it.
const HELD_OUT: usize = 1000;
/// Rounds of k-means. Further ones hardly raise the recall.
const ROUNDS: usize = 6;
/// A codebook is outdated once the rows have grown or shrunk by the first factor, or their distortion has grown by the second.
const RESIZE_FACTOR: u64 = 2;
const DRIFT_FACTOR: f32 = 1.2;

/// The codebook that a new index begins with; `None` if it is no vector index or cannot have entries.
pub(crate) fn untrained(
    client: &kv::Client,
    table: &TableDescriptor,
    index: &IndexDescriptor,
) -> Option<Arc<StoredCodebook>> {
    let (key, distance) = index.vector_key()?;
    let is_plain = index.columns.len() == 1
        && matches!(key.sql_type(table)?.oid, Oid::VECTOR | Oid::HALFVEC)
        && distance != Distance::L1;
    let needed = if is_plain { ClusterVersion::VECTOR_INDEXES } else { ClusterVersion::MORE_VECTOR_INDEXES };
    let dimensions = dimensions(table, index).filter(|_| client.cluster_version() >= needed)?;
    Some(Arc::new(StoredCodebook::new(&Codebook::untrained(distance.metric(), dimensions), 0, 0.0)))
}

fn dimensions(table: &TableDescriptor, index: &IndexDescriptor) -> Option<usize> {
    vector_keys::point_dimensions(index.columns.last()?.sql_type(table)?)
}

/// Replaces the codebooks whose keys have other dimensions now. Answers whether there were any; their entries must be written anew.
pub(crate) fn fit_dimensions(client: &kv::Client, table: &mut TableDescriptor) -> SqlResult<bool> {
    let mut is_changed = false;
    for at in 0..table.indexes.len() {
        let index = &table.indexes[at];
        if let Some(codebook) = &index.codebook
            && Some(codebook.get()?.dimensions()) != dimensions(table, index)
        {
            (table.indexes[at].codebook, is_changed) = (untrained(client, table, index), true);
        }
    }
    Ok(is_changed)
}

/// A sample of the vectors in an index.
pub(crate) struct Sample {
    index: IndexDescriptor,
    present: Arc<StoredCodebook>,
    reservoir: Reservoir,
    /// Those that training may use.
    threads: usize,
}

impl Sample {
    /// Reads the table, with the expressions of the index evaluated as its owner.
    #[boxed::future]
    pub(crate) async fn read(
        env: &dyn Env,
        txn: &mut kv::Txn,
        (catalog, owner): (&Catalog, &EvalContext),
        (table, index): (&TableDescriptor, &IndexDescriptor),
    ) -> SqlResult<Self> {
        let present = index.codebook.clone().ok_or_else(|| SqlError::internal("a sampled index has no codebook"))?;
        let plan = IndexPlan::new(index, &|text| bind::row_expression(catalog, owner, table, text))?;
        let (mut decoder, codebook) = (PartDecoder::new(table, plan.columns(table))?, present.get()?);
        let each = size_of::<f32>() * codebook.bytes_per_list() + SAMPLE_OVERHEAD;
        let mut reservoir = Reservoir::new((SAMPLE_BYTES_MAX.min(env.query_bytes()) / each).max(2 * HELD_OUT));
        let mut scanner = TableScanner::new(txn, table, decoder.columns()).await?.reading_ahead(txn, env.histograms());
        while let Some(batch) = scanner.next(txn).await? {
            for (_, value) in &batch {
                yield_point().await?;
                let keys =
                    plan.key_values(table, decoder.decode(value)?, &eval::Context { session: owner, params: &[] })?;
                if let Some(point) = keys.as_ref().and_then(|keys| vector_keys::point(keys.last()?)) {
                    reservoir.offer(&point);
                }
            }
        }
        Ok(Self { index: index.clone(), present, reservoir, threads: env.processors() })
    }

    /// Whether a new codebook is worth new entries.
    pub(crate) fn outdates_codebook(&self) -> SqlResult<bool> {
        let (now, then) = (self.reservoir.seen as u64, self.present.rows);
        if now < TRAINED_ROWS_MIN {
            return Ok(then > RESIZE_FACTOR * now);
        }
        let distortion = self.present.get()?.distortion(&self.reservoir.vectors[..HELD_OUT]);
        Ok(now.max(then) >= RESIZE_FACTOR * now.min(then) || distortion > DRIFT_FACTOR * self.present.distortion)
    }

    fn option(&self, name: &str) -> Option<usize> {
        self.index.options.iter().find(|(own, _)| own == name)?.1.parse().ok()
    }

    /// Computes on other threads. Dropping the future ends that after the present round.
    #[boxed::future]
    pub(crate) async fn train(mut self) -> SqlResult<Arc<StoredCodebook>> {
        let (present, rows) = (self.present.get()?, self.reservoir.seen as u64);
        let untrained = Codebook::untrained(present.metric(), present.dimensions());
        if rows < TRAINED_ROWS_MIN {
            return Ok(Arc::new(StoredCodebook::new(&untrained, 0, 0.0)));
        }
        let mut vectors = self.reservoir.vectors.split_off(HELD_OUT);
        let usual = (LISTS_PER_ROOT * (rows as f64).sqrt()) as usize * self.option("m").unwrap_or(USUAL_M) / USUAL_M;
        let lists = self
            .option("lists")
            .unwrap_or(usual)
            .min(CODEBOOK_BYTES_MAX / untrained.bytes_per_list())
            .min(vectors.len() / SAMPLES_MIN);
        vectors.truncate(lists * self.option("ef_construction").unwrap_or(USUAL_SAMPLES));
        let threads = self.threads;
        let mut training = compute(move || KMeans::new(&untrained, vectors, lists)).await?;
        for _ in 0..ROUNDS {
            training = compute(move || {
                training.round(threads);
                training
            })
            .await?;
        }
        compute(move || {
            let codebook = training.finish();
            Arc::new(StoredCodebook::new(&codebook, rows, codebook.distortion(&self.reservoir.vectors)))
        })
        .await
    }
}

async fn compute<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> SqlResult<T> {
    tokio::task::spawn_blocking(work).await.map_err(|error| SqlError::internal(format!("training has failed: {error}")))
}
