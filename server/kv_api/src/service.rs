//! The methods of the service, for one call that has been authenticated.

use futures::{
    StreamExt,
    stream::{self, BoxStream},
};
use parking_lot::Mutex;
use session::Engine;
use tokio::sync::mpsc;
use tokio_util::task::AbortOnDropHandle;
use tonic::{Code, Request, Response, Status, Streaming};

use crate::{
    Access, Range,
    error::of_sql,
    limits::in_time,
    pool::Lease,
    v1::{self, key_value_server::KeyValue},
};

type Answer<T> = Result<Response<T>, Status>;

pub(crate) struct Call {
    engine: Engine,
    lease: Mutex<Option<Lease>>,
}

impl Call {
    pub(crate) fn new(engine: Engine, lease: Lease) -> Self {
        Self { engine, lease: Mutex::new(Some(lease)) }
    }

    fn store(&self) -> Lease {
        self.lease.lock().take().expect("a call runs one method")
    }
}

/// Runs a session's work in a task of its own, since a commit must not be dropped halfway when the client leaves.
async fn to_its_end<T: Send + 'static>(
    work: impl Future<Output = Result<T, Status>> + Send + 'static,
) -> Result<T, Status> {
    tokio::spawn(work).await.map_err(|error| Status::internal(error.to_string()))?
}

#[tonic::async_trait]
impl KeyValue for Call {
    async fn new_shard(&self, request: Request<v1::NewShardRequest>) -> Answer<v1::NewShardResponse> {
        let (mut store, engine, seconds) = (self.store(), self.engine.clone(), request.get_ref().retention_seconds);
        let making = async move { store.caller().await?.new_shard(&engine, seconds).await.map_err(of_sql) };
        Ok(v1::NewShardResponse { shard_id: to_its_end(making).await? }.into())
    }

    async fn close_shard(&self, request: Request<v1::CloseShardRequest>) -> Answer<v1::CloseShardResponse> {
        let (mut store, engine, shard) = (self.store(), self.engine.clone(), request.get_ref().shard_id);
        let closing = async move {
            match store.caller().await?.close_shard(&engine, shard).await.map_err(of_sql) {
                Err(status) if status.code() == Code::NotFound => match store.check_shard(shard, Access::Write).await {
                    Err(closed) if closed.code() == Code::FailedPrecondition => Ok(()),
                    found => found.and(Err(status)),
                },
                closed => closed,
            }
        };
        to_its_end(closing).await.map(|()| v1::CloseShardResponse {}.into())
    }

    async fn delete_shard(&self, request: Request<v1::DeleteShardRequest>) -> Answer<v1::DeleteShardResponse> {
        self.store().delete_shard(request.get_ref().shard_id).await.map(|()| v1::DeleteShardResponse {}.into())
    }

    async fn put(&self, request: Request<v1::PutRequest>) -> Answer<v1::PutResponse> {
        let v1::PutRequest { shard_id, entry } = request.into_inner();
        self.store().put(shard_id, &[entry.unwrap_or_default()]).await.map(|()| v1::PutResponse {}.into())
    }

    async fn batch_put(&self, request: Request<v1::BatchPutRequest>) -> Answer<v1::BatchPutResponse> {
        let v1::BatchPutRequest { shard_id, entries } = request.into_inner();
        self.store().put(shard_id, &entries).await.map(|()| v1::BatchPutResponse {}.into())
    }

    async fn get(&self, request: Request<v1::GetRequest>) -> Answer<v1::GetResponse> {
        let v1::GetRequest { shard_id, key } = request.into_inner();
        Ok(v1::GetResponse { entry: self.store().get(shard_id, &[key]).await?.pop() }.into())
    }

    async fn batch_get(&self, request: Request<v1::BatchGetRequest>) -> Answer<v1::BatchGetResponse> {
        let v1::BatchGetRequest { shard_id, keys } = request.into_inner();
        Ok(v1::BatchGetResponse { entries: self.store().get(shard_id, &keys).await? }.into())
    }

    async fn delete(&self, request: Request<v1::DeleteRequest>) -> Answer<v1::DeleteResponse> {
        let v1::DeleteRequest { shard_id, key } = request.into_inner();
        Ok(v1::DeleteResponse { existed: self.store().delete(shard_id, &key).await? }.into())
    }

    async fn scan(&self, request: Request<v1::ScanRequest>) -> Answer<v1::Page> {
        let v1::ScanRequest { shard_id, start, end, limit } = request.into_inner();
        Ok(self.store().page(shard_id, &Range { start, end, index_key: None }, limit as usize).await?.into())
    }

    async fn lookup(&self, request: Request<v1::LookupRequest>) -> Answer<v1::Page> {
        let v1::LookupRequest { shard_id, index_key, start, limit } = request.into_inner();
        let range = Range { start, index_key: Some(index_key), ..Range::default() };
        Ok(self.store().page(shard_id, &range, limit as usize).await?.into())
    }

    type ExportStream = BoxStream<'static, Result<v1::Page, Status>>;

    async fn export(&self, request: Request<v1::ExportRequest>) -> Answer<Self::ExportStream> {
        // In a task, which can give up its snapshot when the client stops reading.
        let (pages, mut received) = mpsc::channel(1);
        let task = AbortOnDropHandle::new(tokio::spawn(export(self.store(), request.into_inner(), pages)));
        let failure = stream::once(task).filter_map(|ended| {
            std::future::ready(ended.unwrap_or_else(|error| Err(Status::internal(error.to_string()))).err().map(Err))
        });
        Ok(stream::poll_fn(move |context| received.poll_recv(context)).map(Ok).chain(failure).boxed().into())
    }

    async fn ingest(&self, request: Request<Streaming<v1::IngestRequest>>) -> Answer<v1::IngestResponse> {
        let (mut store, mut messages, mut shard, mut entries) = (self.store(), request.into_inner(), None, 0);
        // The end of the stream cannot stand for `last`: tonic reports a cancellation in the same way.
        while let Some(message) = in_time(messages.message()).await? {
            match shard.replace(message.shard_id) {
                None => in_time(store.begin(message.shard_id, Access::Write)).await?,
                Some(shard) if shard == message.shard_id => {}
                Some(_) => return Err(Status::invalid_argument("all messages must name the same shard")),
            }
            in_time(store.put(message.shard_id, &message.entries)).await?;
            entries += message.entries.len() as u64;
            if message.last {
                if in_time(messages.message()).await?.is_some() {
                    break;
                }
                return in_time(store.commit()).await.map(|()| v1::IngestResponse { entries }.into());
            }
        }
        Err(Status::invalid_argument("the last message, and only that, must have \"last\" set"))
    }
}

async fn export(mut store: Lease, request: v1::ExportRequest, pages: mpsc::Sender<v1::Page>) -> Result<(), Status> {
    let v1::ExportRequest { shard_id, start, end } = request;
    let mut range = Range { start, end, index_key: None };
    in_time(store.begin(shard_id, Access::Read)).await?;
    loop {
        let page = in_time(store.page(shard_id, &range, 0)).await?;
        range.start = page.next_key.clone();
        in_time(async { pages.send(page).await.map_err(|_| Status::cancelled("the client has gone")) }).await?;
        if range.start.is_empty() {
            return in_time(store.commit()).await;
        }
    }
}
