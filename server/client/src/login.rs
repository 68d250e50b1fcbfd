//! The first messages of a connection: who asks, and proof of it.

use std::{collections::HashMap, io};

use bytes::BytesMut;
use fallible_iterator::FallibleIterator;
use postgres_protocol::{
    authentication::{
        md5_hash,
        sasl::{ChannelBinding, SCRAM_SHA_256, SCRAM_SHA_256_PLUS, ScramSha256},
    },
    message::{
        backend::{AuthenticationSaslBody, Message},
        frontend,
    },
};

use crate::{
    ClientError, Connection, Report, Target,
    connection::{Key, Transport, failed},
    demands::Binding,
    target::SslMode,
    tls::{self, Link},
};

/// What a server answers whose access rules have no place for the connection.
const NOT_AUTHORIZED: &str = "28000";

impl Connection {
    /// Connects and goes through the server's questions. Where the target leaves encryption open, a server whose access rules refuse
    /// one way is asked the other way.
    pub(crate) async fn log_in(target: Target) -> Result<Self, ClientError> {
        let mode = target.encryption.mode;
        let link = tls::connect(&target, mode >= SslMode::Prefer).await?;
        let has_other_way = (mode == SslMode::Prefer && link.is_encrypted) || mode == SslMode::Allow;
        let mut outcome = Self::start(link, target.clone()).await;
        if has_other_way && matches!(&outcome, Err(ClientError::Server(report)) if &*report.state == NOT_AUTHORIZED) {
            let link = tls::connect(&target, mode == SslMode::Allow).await?;
            outcome = Self::start(link, target.clone()).await.or(outcome);
        }
        outcome.map_err(|error| match error {
            ClientError::Server(report) => failed(&target, format_args!("{}:  {}", report.severity, report.message)),
            other => other,
        })
    }

    /// Logs in over a stream that is already connected. A refusal is a [`ClientError::Server`].
    pub async fn over(stream: impl Transport + 'static, target: Target) -> Result<Self, ClientError> {
        Self::start(Link::plain(Box::new(stream)), target).await
    }

    async fn start(Link { stream, end_point, .. }: Link, target: Target) -> Result<Self, ClientError> {
        let mut connection = Self {
            stream,
            received: BytesMut::new(),
            given_back: None,
            sending: BytesMut::new(),
            key: None,
            target,
            parameters: HashMap::new(),
        };
        connection.prove(end_point).await?;
        Ok(connection)
    }

    async fn prove(&mut self, mut end_point: Option<Vec<u8>>) -> Result<(), ClientError> {
        let parameters = [
            ("user", self.target.user.as_str()),
            ("database", self.target.database.as_str()),
            ("application_name", self.target.application_name.as_str()),
            ("client_encoding", "UTF8"),
        ];
        let replication = self.target.replication.then_some(("replication", "database"));
        let options = self.target.demands.options.as_deref().map(|options| ("options", options));
        frontend::startup_message(parameters.into_iter().chain(replication).chain(options), &mut self.sending)?;
        self.flush().await?;
        // A server that has begun SCRAM must end it: only that proves that it knows the password, and what it was bound to.
        let (mut proof, mut was_asked, mut is_in) = (None, false, false);
        loop {
            match self.next().await? {
                Message::AuthenticationCleartextPassword => {
                    was_asked = self.check_method("password", false).map(|()| true)?;
                    let password = self.password()?;
                    self.answer(password.as_bytes()).await?;
                }
                Message::AuthenticationMd5Password(body) => {
                    was_asked = self.check_method("md5", false).map(|()| true)?;
                    let password = self.password()?;
                    let hash = md5_hash(self.target.user.as_bytes(), password.as_bytes(), body.salt());
                    self.answer(hash.as_bytes()).await?;
                }
                Message::AuthenticationSasl(body) => proof = Some(self.begin_proof(&body, end_point.take()).await?),
                Message::AuthenticationSaslContinue(body) => {
                    let proof = proof.as_mut().ok_or_else(|| self.unexpected())?;
                    proof.update(body.data())?;
                    frontend::sasl_response(proof.message(), &mut self.sending)?;
                    self.flush().await?;
                }
                Message::AuthenticationSaslFinal(body) => {
                    proof.take().ok_or_else(|| self.unexpected())?.finish(body.data())?;
                    was_asked = true;
                }
                Message::AuthenticationOk if proof.is_none() => {
                    if !was_asked {
                        self.check_method("none", false)?;
                    }
                    is_in = true;
                }
                Message::BackendKeyData(body) => {
                    self.key = Some(Key { process: body.process_id(), secret: body.secret_key() });
                }
                Message::ErrorResponse(body) => return Err(ClientError::Server(Report::read(body.fields())?.into())),
                Message::ReadyForQuery(_) if is_in => return Ok(()),
                Message::NoticeResponse(_) => {}
                _ => return Err(self.unexpected()),
            }
        }
    }

    /// Before any password is sent.
    fn check_method(&self, method: &'static str, is_bound: bool) -> Result<(), ClientError> {
        let demands = &self.target.demands;
        if demands.channel_binding == Binding::Require && !is_bound {
            return Err(failed(&self.target, "channel binding is required, and the server does not offer it"));
        }
        if demands.refused_methods.contains(&method) {
            return Err(failed(
                &self.target,
                format_args!("require_auth does not allow the server's method \"{method}\""),
            ));
        }
        Ok(())
    }

    async fn begin_proof(
        &mut self,
        offered: &AuthenticationSaslBody,
        end_point: Option<Vec<u8>>,
    ) -> Result<ScramSha256, ClientError> {
        let offered: Vec<&str> = offered.mechanisms().collect()?;
        let (mechanism, binding) = match end_point.filter(|_| self.target.demands.channel_binding != Binding::Disable) {
            Some(hash) if offered.contains(&SCRAM_SHA_256_PLUS) => {
                (SCRAM_SHA_256_PLUS, ChannelBinding::tls_server_end_point(hash))
            }
            Some(_) => (SCRAM_SHA_256, ChannelBinding::unrequested()),
            None => (SCRAM_SHA_256, ChannelBinding::unsupported()),
        };
        if !offered.contains(&mechanism) {
            return Err(failed(&self.target, "it offers no way to log in that is known here"));
        }
        self.check_method("scram-sha-256", mechanism == SCRAM_SHA_256_PLUS)?;
        let proof = ScramSha256::new(self.password()?.as_bytes(), binding);
        frontend::sasl_initial_response(mechanism, proof.message(), &mut self.sending)?;
        self.flush().await?;
        Ok(proof)
    }

    async fn answer(&mut self, password: &[u8]) -> io::Result<()> {
        frontend::password_message(password, &mut self.sending)?;
        self.flush().await
    }

    fn password(&self) -> Result<String, ClientError> {
        self.target.known_password().ok_or(ClientError::NoPassword)
    }

    fn unexpected(&self) -> ClientError {
        failed(&self.target, "what answers there does not speak PostgreSQL's protocol")
    }
}
