//! The connection phase. The proxy completes it with the client before it connects to mysqld, so a
//! client that gives up cannot get the proxy's address blocked.

mod accounts;
mod passwords;

use std::{fmt::Display, io, ops::Range, sync::Arc, time::Duration};

use mysql_common::{packets::AuthSwitchRequest, proto::MySerialize};
use rustls::ProtocolVersion;
use tokio::{net::TcpStream, time::timeout};
use wire::login::NativeProof;

use crate::Proxy;
use crate::backend::{Backend, BackendError, Credentials, Secret};
use crate::link::{self, Link};
use crate::metrics::LoginResult;
use crate::protocol::ErrorPacket;
use crate::protocol::handshake::{self, CACHING_SHA2, NATIVE, Nonce, Request, Scramble};
use crate::route::{Active, Place};
pub(crate) use passwords::Passwords;

/// The connection IDs that clients are given. They stay valid after a move and on other proxies.
pub(crate) const SESSION_IDS: Range<u32> = 1 << 30..1 << 31;
/// The time for the client's part, which is also mysqld's default `connect_timeout`.
const CLIENT_TIMEOUT: Duration = Duration::from_secs(10);

const TOO_MANY_CONNECTIONS: u16 = 1040;
const BAD_HANDSHAKE: u16 = 1043;
const ACCESS_DENIED: u16 = 1045;
const NOT_SUPPORTED: u16 = 1235;
const UNSUPPORTED_AUTHENTICATION: u16 = 1251;
const TEMPORARILY_LOCKED: u16 = 3955;
const UNAVAILABLE: u16 = 1053;

pub(crate) struct Login {
    pub(crate) credentials: Credentials,
    pub(crate) backend: Backend,
    pub(crate) active: Active,
    pub(crate) place: Place,
}

/// Why a login ended without a session.
#[derive(Debug, thiserror::Error)]
pub(crate) enum LoginError {
    #[error("failed to configure the socket: {0}")]
    Socket(#[source] io::Error),
    #[error("failed to generate random bytes: {0}")]
    Random(#[source] io::Error),
    /// A TCP health check ends this way.
    #[error("the client disconnected before its handshake: {0}")]
    Disconnected(#[source] io::Error),
    #[error("failed to read the client's handshake: {0}")]
    Handshake(#[source] io::Error),
    #[error("the client was refused with error {code}")]
    Refused { code: u16 },
    #[error("failed to send the result of the login: {0}")]
    Reply(#[source] io::Error),
}

impl LoginError {
    /// Whatever a client can cause is logged below the default level, so that it cannot fill the log.
    pub(crate) fn log(&self) {
        match self {
            Self::Random(_) => tracing::warn!(error = %self, "a login failed"),
            Self::Socket(_) | Self::Handshake(_) | Self::Refused { .. } | Self::Reply(_) => {
                tracing::debug!(error = %self, "a login failed");
            }
            Self::Disconnected(_) => tracing::trace!(error = %self, "a login failed"),
        }
    }
}

pub(crate) async fn refuse_excess(proxy: &Proxy, mut tcp: TcpStream) {
    proxy.metrics.count_login(LoginResult::TooMany);
    let message = "too many connections. Raise spec.proxy.maxConnections or add replicas";
    let error = ErrorPacket::new(TOO_MANY_CONNECTIONS, "08004", message);
    let _ = link::write_plain_packet(&mut tcp, 0, &error.as_greeting()).await;
}

/// Logs a new client in. The client is told of a failure if possible.
pub(crate) async fn accept(proxy: &Proxy, mut tcp: TcpStream) -> Result<(Link, Login), LoginError> {
    link::configure(&tcp).map_err(LoginError::Socket)?;
    let id = new_session_id().map_err(LoginError::Random)?;
    let nonce = new_nonce().map_err(LoginError::Random)?;
    let greeting = proxy.on_primary(|primary| async move {
        Ok(handshake::greeting(primary.greeting().await?, id, &nonce))
    });
    let greeting = match judge(greeting.await) {
        Ok((greeting, _active)) => greeting,
        Err((result, error)) => {
            proxy.metrics.count_login(result);
            let _ = link::write_plain_packet(&mut tcp, 0, &error.as_greeting()).await;
            return Err(LoginError::Refused { code: error.code() });
        }
    };
    link::write_plain_packet(&mut tcp, 0, &greeting)
        .await
        .map_err(LoginError::Disconnected)?;
    let (mut client, response, tls) = match in_time(open_link(proxy, tcp)).await {
        Ok(opened) => opened,
        Err(error)
            if matches!(
                error.kind(),
                io::ErrorKind::InvalidData | io::ErrorKind::TimedOut
            ) =>
        {
            proxy.metrics.count_login(LoginResult::Failed);
            return Err(LoginError::Handshake(error));
        }
        Err(error) => return Err(LoginError::Disconnected(error)),
    };
    let login = match Request::parse(&response) {
        Ok(_) if handshake::requires_compression(&response) => {
            let message = "compression is not supported. Turn it off in the client, or connect to \
                 the primary Service";
            let error = ErrorPacket::new(NOT_SUPPORTED, "42000", message);
            Err((LoginResult::Failed, error))
        }
        Ok((request, scramble)) => {
            let secret = Secret::Password(Vec::new());
            let credentials = Credentials {
                id,
                request,
                secret,
                nonce,
                tls,
            };
            log_in(proxy, &mut client, credentials, scramble).await
        }
        Err(error) => Err(bad_handshake(error)),
    };
    let login = conclude(proxy, &mut client, login).await?;
    Ok((client, login))
}

/// Handles the payload of `COM_CHANGE_USER` with a new connection to mysqld.
pub(crate) async fn change_user(
    proxy: &Proxy,
    client: &mut Link,
    previous: &Credentials,
    payload: &[u8],
) -> Result<Login, LoginError> {
    let login = match previous.request.change_user(payload) {
        Ok((request, scramble)) => {
            let credentials = Credentials {
                request,
                ..previous.clone()
            };
            log_in(proxy, client, credentials, scramble).await
        }
        Err(error) => Err(bad_handshake(error)),
    };
    conclude(proxy, client, login).await
}

/// Starts TLS if the client asks for it, and reads the handshake response.
async fn open_link(
    proxy: &Proxy,
    mut tcp: TcpStream,
) -> io::Result<(Link, Vec<u8>, Option<ProtocolVersion>)> {
    let first = link::read_first_packet(&mut tcp).await?;
    if !handshake::is_ssl_request(&first) {
        let mut client = Link::new(tcp);
        client.sequence = 2;
        return Ok((client, first, None));
    }
    let stream = proxy.tls.acceptor().accept(tcp).await?;
    let version = stream.get_ref().1.protocol_version();
    let mut client = Link::new(stream);
    let response = client.read_packet().await?;
    Ok((client, response, version))
}

type Refusal = (LoginResult, ErrorPacket);
/// A login with the payload of mysqld's OK packet.
type Verdict = Result<(Login, Vec<u8>), Refusal>;

/// Counts the login, and tells the client the verdict.
async fn conclude(proxy: &Proxy, client: &mut Link, verdict: Verdict) -> Result<Login, LoginError> {
    let (result, packet, login) = match verdict {
        Ok((login, ok)) => (LoginResult::Accepted, ok, Ok(login)),
        Err((result, error)) => {
            let code = error.code();
            (result, error.0, Err(LoginError::Refused { code }))
        }
    };
    proxy.metrics.count_login(result);
    in_time(client.write_packet(&packet))
        .await
        .map_err(LoginError::Reply)?;
    login
}

/// Chooses the authentication method. Both methods replace the secret in `credentials`.
async fn log_in(
    proxy: &Proxy,
    client: &mut Link,
    credentials: Credentials,
    scramble: Scramble<'_>,
) -> Verdict {
    let user = &credentials.request.user;
    // Such a client can always send its password, which serves for every kind of account.
    let sends_password = credentials.tls.is_some() && matches!(scramble, Scramble::CachingSha2(_));
    let is_native = !sends_password && {
        let ask = |primary: Arc<_>| async move { accounts::is_native(&primary, user).await };
        judge(proxy.on_primary(ask).await)?.0
    };
    let (nonce, scramble) = match (scramble, is_native) {
        (Scramble::OnlyNative(scramble), true) | (Scramble::CachingSha2(scramble), false) => {
            (credentials.nonce, scramble.to_vec())
        }
        (Scramble::CachingSha2(_) | Scramble::Other, true) => switch_plugin(client, NATIVE).await?,
        (Scramble::Other, false) => switch_plugin(client, CACHING_SHA2).await?,
        (Scramble::OnlyNative(_), false) => {
            let message = "the client supports only mysql_native_password, which is not available \
                 for this user. Use a client that supports caching_sha2_password";
            let error = ErrorPacket::new(UNSUPPORTED_AUTHENTICATION, "08004", message);
            return Err((LoginResult::Failed, error));
        }
    };
    if is_native {
        log_in_native(proxy, credentials, nonce, &scramble).await
    } else {
        log_in_sha2(proxy, client, credentials, nonce, &scramble).await
    }
}

async fn log_in_native(
    proxy: &Proxy,
    mut credentials: Credentials,
    nonce: Nonce,
    scramble: &[u8],
) -> Verdict {
    // The agent's answer replaces this secret if the proof is right.
    credentials.secret = match scramble {
        [] => Secret::Password(Vec::new()),
        _ => wrong_password()?,
    };
    let scramble = scramble.try_into().ok();
    let proof = scramble.map(|scramble| NativeProof { nonce, scramble });
    connect(proxy, &credentials, proof).await
}

async fn log_in_sha2(
    proxy: &Proxy,
    client: &mut Link,
    mut credentials: Credentials,
    nonce: Nonce,
    scramble: &[u8],
) -> Verdict {
    let (passwords, user) = (&proxy.passwords, &credentials.request.user);
    match in_time(passwords.learn(client, &credentials, &nonce, scramble)).await {
        Ok(password) => credentials.secret = Secret::Password(password),
        Err(error) => {
            // The client may have learned that its guess was wrong, so mysqld must count it.
            if passwords.contradicts(user, &nonce, scramble) {
                credentials.secret = wrong_password()?;
                drop(connect(proxy, &credentials, None).await);
            }
            return Err(bad_handshake(error));
        }
    }
    let accepted = connect(proxy, &credentials, None).await?;
    passwords.remember(user, credentials.secret.password());
    Ok(accepted)
}

/// Makes mysqld refuse the login with its own error, and count it for `FAILED_LOGIN_ATTEMPTS`.
fn wrong_password() -> Result<Secret, Refusal> {
    let random = new_nonce().map_err(bad_handshake)?;
    Ok(Secret::Password(random.to_vec()))
}

async fn switch_plugin(client: &mut Link, plugin: &[u8]) -> Result<(Nonce, Vec<u8>), Refusal> {
    let exchange = async {
        let nonce = new_nonce()?;
        let mut request = Vec::new();
        AuthSwitchRequest::new(plugin, [&nonce[..], &[0]].concat()).serialize(&mut request);
        client.write_packet(&request).await?;
        Ok((nonce, client.read_packet().await?))
    };
    in_time(exchange).await.map_err(bad_handshake)
}

async fn in_time<T>(step: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    timeout(CLIENT_TIMEOUT, step).await?
}

fn bad_handshake(error: impl Display) -> Refusal {
    let message = format!(
        "bad handshake ({error}). For caching_sha2_password, the client must use TLS or request \
         the public key. A public key from a file does not work through the proxy"
    );
    let error = ErrorPacket::new(BAD_HANDSHAKE, "08S01", &message);
    (LoginResult::Failed, error)
}

/// Looks the account up directly before each attempt, because it can be restricted while the client
/// or a hold delays the login.
async fn connect(proxy: &Proxy, credentials: &Credentials, proof: Option<NativeProof>) -> Verdict {
    let user = &credentials.request.user;
    let connected = proxy.admit_login(user, |primary| async move {
        let account = accounts::look_up(&primary, user, proof).await?;
        if account.is_restricted {
            return Ok(None);
        }
        let mut credentials = credentials.clone();
        if let Some(digest) = account.password_digest {
            credentials.secret = Secret::NativeDigest(digest);
        }
        let (backend, ok) = Backend::connect(proxy, primary.address, &credentials).await?;
        Ok(Some((credentials, backend, ok)))
    });
    let connected = judge(connected.await);
    if matches!(&connected, Err((_, error)) if error.code() == TEMPORARILY_LOCKED) {
        proxy.passwords.forget(user);
    }
    let (Some((credentials, backend, ok)), active, place) = connected? else {
        let message = "access denied, because this user name has an account that is restricted to \
             a host, certificate or cipher. Connect to the primary Service";
        let error = ErrorPacket::new(ACCESS_DENIED, "28000", message);
        return Err((LoginResult::Restricted, error));
    };
    let login = Login {
        credentials,
        backend,
        active,
        place,
    };
    Ok((login, ok))
}

fn judge<T>(result: Option<Result<T, BackendError>>) -> Result<T, Refusal> {
    let unavailable = |message: &str| ErrorPacket::new(UNAVAILABLE, "08S01", message);
    match result {
        Some(Ok(value)) => Ok(value),
        Some(Err(BackendError::Server(error))) => Err((LoginResult::Denied, error)),
        Some(Err(error)) => {
            tracing::warn!(%error, "failed to log a client in to the primary");
            let message = "failed to reach the primary. See the proxy's log";
            Err((LoginResult::Failed, unavailable(message)))
        }
        None => {
            let message = "no primary is available. See the status of the MySQLCluster";
            Err((LoginResult::NoPrimary, unavailable(message)))
        }
    }
}

fn new_session_id() -> io::Result<u32> {
    let random = getrandom::u32().map_err(io::Error::other)?;
    Ok(SESSION_IDS.start + random % (SESSION_IDS.end - SESSION_IDS.start))
}

/// Printable, because some clients treat it as a string.
fn new_nonce() -> io::Result<Nonce> {
    let mut nonce = Nonce::default();
    getrandom::fill(&mut nonce).map_err(io::Error::other)?;
    Ok(nonce.map(|byte| b'0' + byte % 64))
}
