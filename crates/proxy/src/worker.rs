//! A worker thread: accepts connections and serves them until they end.

use std::io;
use std::net::{SocketAddr, TcpListener as StdListener};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use listener::CertificateStore;
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Runtime;
use tokio_rustls::TlsAcceptor;
use tokio_util::task::TaskTracker;

use crate::admission::AdmittedConnection;
use crate::client::{self, ClientPeer};
use crate::io::ProxyTransport;
use crate::shared::ProxyShared;

/// One thread. All share the listening sockets, and an idle one accepts the next connection.
#[derive(Debug)]
pub(crate) struct ProxyWorker {
    /// Its number, for what each worker has for itself.
    pub(crate) index: usize,
    pub(crate) shared: Arc<ProxyShared>,
}

/// A listening socket, with certificates if it speaks TLS.
#[derive(Debug)]
pub(crate) struct ProxyListener {
    pub(crate) socket: StdListener,
    pub(crate) certificates: Option<Arc<CertificateStore>>,
}

/// How long a TLS handshake may take.
const HANDSHAKE: Duration = Duration::from_secs(10);

impl ProxyListener {
    pub(crate) fn try_clone(&self) -> io::Result<Self> {
        Ok(Self { socket: self.socket.try_clone()?, certificates: self.certificates.clone() })
    }
}

impl ProxyWorker {
    /// Runs until the proxy has ended.
    pub(crate) fn run(self: Arc<Self>, runtime: &Runtime, listeners: Vec<ProxyListener>) {
        runtime.block_on(async move {
            let connections = TaskTracker::new();
            let accepting = listeners.into_iter().map(|listener| {
                let (worker, connections) = (Arc::clone(&self), connections.clone());
                tokio::spawn(async move { worker.accept(listener, connections).await })
            });
            for accepting in accepting.collect::<Vec<_>>() {
                let _ = accepting.await;
            }
            connections.close();
            tokio::select! {
                () = connections.wait() => {}
                () = self.shared.ended.cancelled() => {}
            }
        });
    }

    async fn accept(self: Arc<Self>, listener: ProxyListener, connections: TaskTracker) {
        let ProxyListener { socket, certificates: tls } = listener;
        let listener = match TcpListener::from_std(socket) {
            Ok(listener) => listener,
            Err(error) => return tracing::error!(%error, "a worker thread of the proxy cannot listen"),
        };
        tokio::select! {
            () = self.shared.configured.cancelled() => {}
            () = self.shared.closing.cancelled() => return,
        }
        let mut closed = pin!(async {
            self.shared.draining.cancelled().await;
            listener::refuse_new_connections(&listener);
            self.shared.closing.cancelled().await;
        });
        loop {
            let accepted = tokio::select! {
                accepted = listener.accept() => accepted,
                () = &mut closed => return,
            };
            match accepted {
                Ok((stream, address)) => {
                    let counted = AdmittedConnection::new(&self.shared, address.ip());
                    if let Some(counted) = counted.filter(|_| listener::leaves_descriptors(&stream)) {
                        let (worker, tls) = (Arc::clone(&self), tls.clone());
                        connections.spawn(async move {
                            let _counted = counted;
                            worker.serve(stream, address, tls).await;
                        });
                    }
                }
                Err(error) => {
                    // Most likely out of file descriptors: other connections must end first.
                    tracing::warn!(%error, "a connection to the proxy was not accepted");
                    tokio::time::sleep(Duration::from_millis(50)).await;
                }
            }
        }
    }

    async fn serve(
        self: Arc<Self>,
        stream: TcpStream,
        address: SocketAddr,
        tls: Option<Arc<CertificateStore>>,
    ) {
        if stream.set_nodelay(true).is_err() {
            return;
        }
        let peer = ClientPeer::new(address, tls.is_some(), &self.shared.trusted);
        let transport = match tls {
            None => ProxyTransport::Tcp(stream),
            Some(certificates) => {
                let handshake = TlsAcceptor::from(certificates.config()).accept(stream);
                match tokio::time::timeout(HANDSHAKE, handshake).await {
                    Ok(Ok(stream)) => ProxyTransport::Tls(Box::new(stream.into())),
                    Ok(Err(error)) => return tracing::debug!(%error, %address, "a TLS handshake has failed"),
                    Err(_) => return,
                }
            }
        };
        client::serve(self, transport, peer).await;
    }
}
