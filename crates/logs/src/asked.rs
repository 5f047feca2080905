//! `katazuke log-level`: shows or changes the log filter of the process in the same Pod.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use axum::http::{Method, Request, header};
use http_body_util::Full;
use hyper::body::Bytes;
use tokio::net::{TcpStream, UnixStream};
use wire::layout;

use crate::answer::{Answer, Failure, print_answer, send};
use crate::filter::Filter;
use crate::served::{Change, LOOPBACK, PATH};

const BOUND: Duration = Duration::from_secs(5);

/// Arguments of `katazuke log-level`.
#[derive(Debug, Clone, clap::Args)]
pub struct Question {
    /// Temporary log filter, such as `info,operator=debug`. Omit it to print the current filter.
    #[arg(conflicts_with = "reset")]
    filter: Option<Filter>,
    /// How long the filter applies, in s, m or h (at most 24h).
    #[arg(long = "for", value_name = "TIME", default_value = "15m", value_parser = parse_seconds, requires = "filter")]
    seconds: u64,
    /// Restore the startup filter.
    #[arg(long)]
    reset: bool,
    /// The agent's socket. If it does not exist, --address is used.
    #[arg(long, default_value = layout::LOG_SOCKET)]
    socket: PathBuf,
    /// The operator's local address.
    #[arg(long, default_value = LOOPBACK)]
    address: SocketAddr,
}

fn parse_seconds(text: &str) -> Result<u64, String> {
    let wrong = || format!("invalid duration `{text}`: use a number and s, m or h, such as 15m");
    let unit = text.chars().next_back().ok_or_else(wrong)?;
    let seconds = match unit {
        's' => 1,
        'm' => 60,
        'h' => 3600,
        _ => return Err(wrong()),
    };
    let number: u64 = text
        .strip_suffix(unit)
        .and_then(|number| number.parse().ok())
        .ok_or_else(wrong)?;
    number.checked_mul(seconds).ok_or_else(wrong)
}

/// Runs `katazuke log-level` and prints the response.
pub fn ask(question: &Question) -> ExitCode {
    print_answer(bounded(question))
}

async fn bounded(question: &Question) -> Result<Answer, String> {
    let Question {
        socket, address, ..
    } = question;
    let place = match socket.exists() {
        true => socket.display().to_string(),
        false => address.to_string(),
    };
    let seconds = BOUND.as_secs();
    tokio::time::timeout(BOUND, answer(question))
        .await
        .map_err(|_| format!("request to {place} timed out after {seconds} s"))?
        .map_err(|error| format!("request to {place} failed: {error}"))
}

async fn answer(question: &Question) -> Result<Answer, Failure> {
    let Question {
        filter,
        seconds,
        reset,
        socket,
        address,
    } = question;
    let (method, body) = match filter {
        Some(filter) => {
            let change = Change {
                filter: filter.to_string(),
                seconds: *seconds,
            };
            (Method::PUT, serde_json::to_string(&change)?)
        }
        None if *reset => (Method::DELETE, String::new()),
        None => (Method::GET, String::new()),
    };
    let request = Request::builder()
        .method(method)
        .uri(PATH)
        .header(header::HOST, "localhost")
        .header(header::CONTENT_TYPE, "application/json")
        .body(Full::new(Bytes::from(body)))?;
    if socket.exists() {
        send(UnixStream::connect(socket).await?, request).await
    } else {
        send(TcpStream::connect(address).await?, request).await
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use axum::http::StatusCode;

    use super::*;
    use crate::{Level, Options, router, serve_on_socket, subscriber};

    fn question(filter: Option<&str>, socket: PathBuf, address: SocketAddr) -> Question {
        Question {
            filter: filter.map(|filter| filter.parse().unwrap()),
            seconds: 90,
            reset: false,
            socket,
            address,
        }
    }

    fn level() -> (Level, tracing::dispatcher::DefaultGuard) {
        let (subscriber, level) = subscriber(&Options::default(), std::io::sink);
        (level, tracing::subscriber::set_default(subscriber))
    }

    const NOWHERE: SocketAddr =
        SocketAddr::new(std::net::IpAddr::V4(std::net::Ipv4Addr::LOCALHOST), 9);

    #[tokio::test]
    async fn an_agent_is_asked_and_told_at_its_socket_which_is_its_own() {
        let (level, _guard) = level();
        let directory = tempfile::tempdir().unwrap();
        let socket = directory.path().join("log.sock");
        // A stale socket from a previous process.
        std::fs::write(&socket, "").unwrap();
        let serving = serve_on_socket(&socket, level);
        let asking = async {
            // The socket is bound when the other future was polled once.
            let told = bounded(&question(Some("debug"), socket.clone(), NOWHERE)).await;
            let mut reset = question(None, socket.clone(), NOWHERE);
            let asked = bounded(&reset).await;
            reset.reset = true;
            (told, asked, bounded(&reset).await)
        };
        let (told, asked, reset) = tokio::select! {
            biased;
            failed = serving => panic!("{failed:?}"),
            answers = asking => answers,
        };
        let (status, told) = told.unwrap();
        assert_eq!(status, StatusCode::OK);
        assert!(told.starts_with("debug, for another 1 min"), "{told}");
        let (_, asked) = asked.unwrap();
        assert!(asked.starts_with("debug, for another 1 min"), "{asked}");
        assert_eq!(reset.unwrap().1, "info\n");
        let mode = std::fs::metadata(&socket).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600);
    }

    #[tokio::test]
    async fn an_operator_is_asked_on_loopback_and_refuses_what_it_does_not_understand() {
        let (level, _guard) = level();
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        tokio::spawn(async move { axum::serve(listener, router(level)).await });
        let no_socket = PathBuf::from("/nowhere");
        let asked = bounded(&question(None, no_socket, address)).await;
        assert_eq!(asked.unwrap(), (StatusCode::OK, "info\n".to_owned()));
        for (body, sentence) in [
            (
                r#"{"filter":"loud","seconds":9}"#,
                "invalid directive `loud`",
            ),
            (r#"{"filter":"debug","seconds":0}"#, "at least 1 second"),
        ] {
            let request = Request::put(PATH)
                .header(header::HOST, "localhost")
                .header(header::CONTENT_TYPE, "application/json")
                .body(Full::new(Bytes::from(body)))
                .unwrap();
            let stream = TcpStream::connect(address).await.unwrap();
            let (status, text) = send(stream, request).await.unwrap();
            assert_eq!(status, StatusCode::BAD_REQUEST);
            assert!(text.contains(sentence), "{text}");
        }
    }

    #[test]
    fn times_are_read() {
        assert_eq!(parse_seconds("90s"), Ok(90));
        assert_eq!(parse_seconds("15m"), Ok(900));
        assert_eq!(parse_seconds("2h"), Ok(7200));
        for wrong in ["", "15", "m", "-1m", "1d", "99999999999999999999h"] {
            assert!(
                parse_seconds(wrong)
                    .unwrap_err()
                    .contains("invalid duration"),
                "{wrong}"
            );
        }
    }
}
