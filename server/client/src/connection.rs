//! A connection that speaks PostgreSQL's protocol, message by message.

use std::{collections::HashMap, future, io};

use bytes::BytesMut;
use postgres_protocol::message::{backend::Message, frontend};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

use crate::{ClientError, Target, demands::SessionKind, tls};

/// Bytes of a COPY that are sent together.
const COPY_BYTES: usize = 64 << 10;

/// What a connection can run over.
pub trait Transport: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Transport for T {}

/// What ends another connection's statement.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Key {
    pub(crate) process: i32,
    pub(crate) secret: i32,
}

/// A connection that has been let in.
pub struct Connection {
    pub(crate) stream: Box<dyn Transport>,
    pub(crate) received: BytesMut,
    pub(crate) given_back: Option<Message>,
    pub(crate) sending: BytesMut,
    pub(crate) key: Option<Key>,
    pub(crate) target: Target,
    /// What the server says of itself and of the session.
    pub(crate) parameters: HashMap<String, String>,
}

impl Connection {
    /// Connects and logs in at the first server that will do. When that wants a password that nobody has given, somebody is asked.
    pub async fn open(mut target: Target) -> Result<Self, ClientError> {
        loop {
            match Box::pin(Self::open_any(&target)).await {
                Err(ClientError::NoPassword) if target.may_ask => {
                    // Without a terminal there is nobody to ask.
                    let prompt = format!("Password for user {}: ", target.user);
                    target.password = Some(rpassword::prompt_password(prompt).map_err(|_| ClientError::NoPassword)?);
                }
                answer => return answer,
            }
        }
    }

    async fn open_any(target: &Target) -> Result<Self, ClientError> {
        let wanted = target.demands.session;
        let kinds = [Some(wanted), (wanted == SessionKind::PreferStandby).then_some(SessionKind::Any)];
        let mut failures = Vec::new();
        for (kind, candidate) in kinds
            .into_iter()
            .flatten()
            .flat_map(|kind| target.candidates().map(move |one| (kind, one)))
            .collect::<Vec<_>>()
        {
            let attempt = async {
                let mut connection = Self::log_in(candidate.clone()).await?;
                match kind.objection(&mut connection).await? {
                    None => Ok(connection),
                    Some(objection) => Err(failed(&candidate, objection)),
                }
            };
            match tokio::time::timeout(target.time, attempt)
                .await
                .unwrap_or_else(|_| Err(failed(&candidate, "nobody answers")))
            {
                Err(error) if !target.others.is_empty() || kind == SessionKind::PreferStandby => match error {
                    ClientError::NoPassword => return Err(error),
                    _ => failures.push(error.to_string()),
                },
                outcome => return outcome,
            }
        }
        Err(ClientError::Connection(failures.join("\n")))
    }

    /// Where it leads.
    pub fn target(&self) -> &Target {
        &self.target
    }

    /// A setting that the server reports, such as `server_version`.
    pub fn parameter(&self, name: &str) -> Option<&str> {
        self.parameters.get(name).map(String::as_str)
    }

    /// Sends statements. Messages follow until one says that the server is ready.
    pub async fn ask(&mut self, statements: &str) -> io::Result<()> {
        frontend::query(statements, &mut self.sending)?;
        self.flush().await
    }

    /// Sends rows of a COPY when enough have come together, and tells whether it did.
    pub async fn copy(&mut self, data: &[u8]) -> io::Result<bool> {
        frontend::CopyData::new(data)?.write(&mut self.sending);
        let is_enough = self.sending.len() >= COPY_BYTES;
        if is_enough {
            self.flush().await?;
        }
        Ok(is_enough)
    }

    /// Ends a COPY: well, or with the reason why the rest does not come.
    pub async fn end_copy(&mut self, failure: Option<&str>) -> io::Result<()> {
        match failure {
            None => frontend::copy_done(&mut self.sending),
            Some(reason) => frontend::copy_fail(reason, &mut self.sending)?,
        }
        self.flush().await
    }

    /// A message that has already arrived.
    pub async fn arrived(&mut self) -> io::Result<Option<Message>> {
        tokio::select! {
            biased;
            message = self.next() => message.map(Some),
            () = future::ready(()) => Ok(None),
        }
    }

    /// Gives a message back, to be the next one.
    pub fn give_back(&mut self, message: Message) {
        self.given_back = Some(message);
    }

    /// The next message.
    pub async fn next(&mut self) -> io::Result<Message> {
        if let Some(message) = self.given_back.take() {
            return Ok(message);
        }
        loop {
            // postgres-protocol does not know CopyBothResponse, which is laid out as CopyOutResponse.
            if let Some(tag @ b'W') = self.received.first_mut() {
                *tag = b'H';
            }
            self.received.reserve(if self.received.is_empty() { COPY_BYTES / 4 } else { 0 });
            match Message::parse(&mut self.received)? {
                Some(Message::ParameterStatus(body)) => {
                    self.parameters.insert(body.name()?.to_owned(), body.value()?.to_owned());
                }
                Some(message) => return Ok(message),
                None => {
                    if self.stream.read_buf(&mut self.received).await? == 0 {
                        let text = "the server has closed the connection";
                        return Err(io::Error::new(io::ErrorKind::UnexpectedEof, text));
                    }
                }
            }
        }
    }

    /// Asks the server to stop what this connection is waiting for.
    pub async fn cancel(&self) -> io::Result<()> {
        let Some(key) = self.key else { return Ok(()) };
        let mut request = BytesMut::new();
        frontend::cancel_request(key.process, key.secret, &mut request);
        let ask = async {
            let mut stream = tls::reach(&self.target).await?;
            stream.write_all(&request).await?;
            // The server closes the connection once it has acted.
            stream.read(&mut [0]).await.map(drop)
        };
        tokio::time::timeout(self.target.time, ask).await.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))
    }

    /// Says goodbye.
    pub async fn close(mut self) {
        frontend::terminate(&mut self.sending);
        // The server notices a closed connection as well.
        drop(self.flush().await);
    }

    /// Sends what has come together.
    pub async fn flush(&mut self) -> io::Result<()> {
        self.stream.write_all(&self.sending).await?;
        self.sending.clear();
        self.stream.flush().await
    }
}

/// Tells which server could not be reached, and why.
pub(crate) fn failed(target: &Target, reason: impl std::fmt::Display) -> ClientError {
    let reason = reason.to_string();
    let reason = reason.split(" (os error").next().unwrap_or_default();
    ClientError::Connection(format!("connection to {} failed: {reason}", target.server()))
}
