//! Lets a command in the archiver's container start a round at once. If that fails, the command
//! only waits longer.

use std::{fs, future, os::unix::net, path::Path};

use tokio::net::UnixDatagram;

const SOCKET: &str = "katazuke-archiver.sock";

pub(crate) fn request_round(tmp_dir: &Path) {
    let _optional = net::UnixDatagram::unbound().and_then(|socket| {
        socket.set_nonblocking(true)?;
        socket.send_to(&[0], tmp_dir.join(SOCKET))
    });
}

pub(super) struct Requests(Option<UnixDatagram>);

impl Requests {
    pub(super) fn listen(tmp_dir: &Path) -> Self {
        let path = tmp_dir.join(SOCKET);
        // The volume outlasts a restart of the container.
        let _absent = fs::remove_file(&path);
        let socket = UnixDatagram::bind(&path).inspect_err(|error| {
            tracing::warn!(%error, ?path, "failed to listen; a recovery waits for the next upload");
        });
        Self(socket.ok())
    }

    pub(super) async fn next(&self) {
        if let Some(socket) = &self.0
            && socket.recv(&mut [0]).await.is_ok()
        {
            return;
        }
        future::pending::<()>().await;
    }
}
