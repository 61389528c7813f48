//! Keeps a client whose credentials are valid, and renews them once for all calls under way.

use std::rc::Rc;

use etcd_backup_contract::error::InvalidInput;
use jiff::Timestamp;
use tokio::sync::Mutex;

use super::kubeconfig::{Server, User};
use super::transport;

pub(super) struct Login {
    server: Server,
    user: User,
    /// The calls wait at this lock while a plugin runs. Its failure stays, so that they do not
    /// each run it again.
    current: Mutex<Result<Rc<Connection>, InvalidInput>>,
}

/// A client with one set of credentials. New ones need a new client, because a connection keeps
/// the certificate with which it began.
pub(super) struct Connection {
    pub(super) client: kube::Client,
    expiry: Option<Timestamp>,
}

impl Login {
    /// It runs the plugin for credentials, if the user has one, and makes no call.
    pub(super) async fn begin(server: Server, user: User) -> Result<Self, InvalidInput> {
        let session = Connection::open(&server, &user).await?;
        Ok(Self {
            server,
            user,
            current: Mutex::new(Ok(session)),
        })
    }

    /// The session for the next request.
    pub(super) async fn session(&self) -> Result<Rc<Connection>, InvalidInput> {
        let mut current = self.current.lock().await;
        if current.as_ref().is_ok_and(|session| session.has_expired()) {
            *current = Connection::open(&self.server, &self.user).await;
        }
        current.clone()
    }

    pub(super) fn can_renew(&self) -> bool {
        self.user.can_renew()
    }

    /// Replaces a session that the server has refused, unless another call has already done so.
    pub(super) async fn renew(&self, refused: &Rc<Connection>) {
        let mut current = self.current.lock().await;
        if current
            .as_ref()
            .is_ok_and(|session| Rc::ptr_eq(session, refused))
        {
            *current = Connection::open(&self.server, &self.user).await;
        }
    }
}

impl Connection {
    async fn open(server: &Server, user: &User) -> Result<Rc<Self>, InvalidInput> {
        let credentials = user.credentials().await?;
        let headers = user.headers(credentials.token.as_deref())?;
        let client = transport::client(server, headers, credentials.identity.as_ref())?;
        // If new credentials seem to have expired, a clock is wrong. The plugin would then run for
        // each call, so we leave it to the server to refuse them.
        let expiry = credentials
            .expiry
            .filter(|expiry| *expiry > Timestamp::now());
        Ok(Rc::new(Self { client, expiry }))
    }

    fn has_expired(&self) -> bool {
        self.expiry.is_some_and(|expiry| expiry <= Timestamp::now())
    }
}
