//! Reading a slot up to the present, for `pg_logical_slot_get_changes` and its kin.

use sql_error::{SqlError, SqlResult};
use tokio::sync::mpsc;

use super::{
    FeedRequest, Format, read,
    sender::{Chunk, Output, Sender},
};
use crate::slots::ActiveSlot;

/// Where a reading ends before the present. It never ends within a transaction.
#[derive(Clone, Copy)]
pub struct Limits {
    /// Only commits below it are read.
    pub lsn: u64,
    /// No further transaction is read once there are so many outputs.
    pub outputs: usize,
}

/// Gives `take` what the slot has, and answers the LSN below which every commit has been read. The slot stays where it is.
#[boxed::future]
pub async fn read_changes(
    client: &kv::Client,
    slot: &ActiveSlot,
    (request, format): (FeedRequest, Format),
    limits: Limits,
    take: &mut (dyn FnMut(Output) -> SqlResult<()> + Send),
) -> SqlResult<u64> {
    let limits = Limits { lsn: limits.lsn.min(client.next_millisecond().await?.0), ..limits };
    let (out, mut chunks) = mpsc::channel(1);
    let reader =
        read(client, &request, Sender::new(format, request.eval.clone(), out), (slot.confirmed(), slot.journal_from()));
    let (mut count, mut last_commit) = (0, 0);
    let consumer = async {
        while let Some(chunk) = chunks.recv().await {
            let Chunk { outputs, warnings, reached, .. } = chunk?;
            request.warn(warnings);
            for output in outputs {
                if output.commit >= limits.lsn {
                    return Ok(limits.lsn);
                }
                if output.commit != last_commit && count >= limits.outputs {
                    return Ok(last_commit + 1);
                }
                (count, last_commit) = (count + 1, output.commit);
                take(output)?;
            }
            if reached >= limits.lsn {
                return Ok(limits.lsn);
            }
        }
        Err(SqlError::internal("the change feed has ended"))
    };
    tokio::select! {
        biased;
        reached = consumer => reached,
        Err(error) = Box::pin(reader) => Err(error),
    }
}
