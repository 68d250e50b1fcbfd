//! The first messages of a connection: who asks, and proof of it.

use std::{collections::HashMap, io};

use bytes::BytesMut;
use fallible_iterator::FallibleIterator;
use postgres_protocol::{
    authentication::{
        md5_hash,
        sasl::{ChannelBinding, SCRAM_SHA_256, ScramSha256},
    },
    message::{
        backend::{AuthenticationSaslBody, Message},
        frontend,
    },
};

use crate::{
    ClientError, Connection, Report, Target,
    connection::{Key, Transport, failed},
    tls,
};

impl Connection {
    /// Connects and goes through the server's questions.
    pub(crate) async fn log_in(target: Target) -> Result<Self, ClientError> {
        let stream = tls::connect(&target).await?;
        Self::start(stream, target.clone()).await.map_err(|error| match error {
            ClientError::Server(report) => failed(&target, format_args!("{}:  {}", report.severity, report.message)),
            other => other,
        })
    }

    /// Logs in over a stream that is already connected. A refusal is a [`ClientError::Server`].
    pub async fn over(stream: impl Transport + 'static, target: Target) -> Result<Self, ClientError> {
        Self::start(Box::new(stream), target).await
    }

    async fn start(stream: Box<dyn Transport>, target: Target) -> Result<Self, ClientError> {
        let mut connection = Self {
            stream,
            received: BytesMut::new(),
            given_back: None,
            sending: BytesMut::new(),
            key: None,
            target,
            parameters: HashMap::new(),
        };
        connection.prove().await?;
        Ok(connection)
    }

    async fn prove(&mut self) -> Result<(), ClientError> {
        let parameters = [
            ("user", self.target.user.as_str()),
            ("database", self.target.database.as_str()),
            ("application_name", self.target.application_name.as_str()),
            ("client_encoding", "UTF8"),
        ];
        let replication = self.target.replication.then_some(("replication", "database"));
        frontend::startup_message(parameters.into_iter().chain(replication), &mut self.sending)?;
        self.flush().await?;
        let mut proof = None;
        loop {
            match self.next().await? {
                Message::AuthenticationCleartextPassword => {
                    let password = self.password()?;
                    self.answer(password.as_bytes()).await?;
                }
                Message::AuthenticationMd5Password(body) => {
                    let password = self.password()?;
                    let hash = md5_hash(self.target.user.as_bytes(), password.as_bytes(), body.salt());
                    self.answer(hash.as_bytes()).await?;
                }
                Message::AuthenticationSasl(body) => proof = Some(self.begin_proof(&body).await?),
                Message::AuthenticationSaslContinue(body) => {
                    let proof = proof.as_mut().ok_or_else(|| self.unexpected())?;
                    proof.update(body.data())?;
                    frontend::sasl_response(proof.message(), &mut self.sending)?;
                    self.flush().await?;
                }
                Message::AuthenticationSaslFinal(body) => {
                    proof.as_mut().ok_or_else(|| self.unexpected())?.finish(body.data())?;
                }
                Message::BackendKeyData(body) => {
                    self.key = Some(Key { process: body.process_id(), secret: body.secret_key() });
                }
                Message::ErrorResponse(body) => return Err(ClientError::Server(Report::read(body.fields())?.into())),
                Message::ReadyForQuery(_) => return Ok(()),
                Message::AuthenticationOk | Message::NoticeResponse(_) => {}
                _ => return Err(self.unexpected()),
            }
        }
    }

    async fn begin_proof(&mut self, offered: &AuthenticationSaslBody) -> Result<ScramSha256, ClientError> {
        let mut mechanisms = offered.mechanisms();
        let mut known = false;
        while let Some(mechanism) = mechanisms.next()? {
            known |= mechanism == SCRAM_SHA_256;
        }
        if !known {
            return Err(failed(&self.target, "it offers no way to log in that is known here"));
        }
        let proof = ScramSha256::new(self.password()?.as_bytes(), ChannelBinding::unsupported());
        frontend::sasl_initial_response(SCRAM_SHA_256, proof.message(), &mut self.sending)?;
        self.flush().await?;
        Ok(proof)
    }

    async fn answer(&mut self, password: &[u8]) -> io::Result<()> {
        frontend::password_message(password, &mut self.sending)?;
        self.flush().await
    }

    fn password(&self) -> Result<String, ClientError> {
        self.target.password.clone().ok_or(ClientError::NoPassword)
    }

    fn unexpected(&self) -> ClientError {
        failed(&self.target, "what answers there does not speak PostgreSQL's protocol")
    }
}
