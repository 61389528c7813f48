//! Lambda's runtime API, version 2018-06-01, for one process.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use axum::Router;
use axum::body::Bytes;
use axum::extract::{DefaultBodyLimit, State};
use axum::http::{StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use serde_json::Value;
use tokio::net::TcpListener;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinHandle;

use super::error::InvocationError;
use crate::{REGION, clock};

/// Lambda's response size limit.
const MAX_RESPONSE_BYTES: usize = 6 * 1024 * 1024;

/// The result of an invocation.
pub(super) struct InvocationOutcome {
    /// The time from delivering the event to receiving the response.
    pub(super) duration: Duration,
    pub(super) result: Result<Value, InvocationError>,
    /// The raw response or error body.
    pub(super) body: Bytes,
}

struct QueuedInvocation {
    id: String,
    timeout: Duration,
    event: String,
    /// The client context, as JSON.
    client_context: Option<String>,
    reply: oneshot::Sender<InvocationOutcome>,
}

struct RuntimeApiState {
    function: String,
    queue: tokio::sync::Mutex<mpsc::UnboundedReceiver<QueuedInvocation>>,
    in_flight: Mutex<HashMap<String, (tokio::time::Instant, oneshot::Sender<InvocationOutcome>)>>,
    /// The time of the first poll, or the initialization error that the process reported.
    started: watch::Sender<Option<Result<Instant, String>>>,
}

/// A runtime API server on its own port.
pub(super) struct RuntimeApi {
    address: String,
    state: Arc<RuntimeApiState>,
    sender: mpsc::UnboundedSender<QueuedInvocation>,
    server: JoinHandle<()>,
}

impl RuntimeApi {
    pub(super) async fn serve(function: &str) -> Self {
        let (sender, queue) = mpsc::unbounded_channel();
        let state = Arc::new(RuntimeApiState {
            function: function.to_owned(),
            queue: tokio::sync::Mutex::new(queue),
            in_flight: Mutex::default(),
            started: watch::Sender::new(None),
        });
        let limit = DefaultBodyLimit::max(MAX_RESPONSE_BYTES);
        let router = Router::new()
            .fallback(handle_request)
            .layer(limit)
            .with_state(Arc::clone(&state));
        let listener = TcpListener::bind("127.0.0.1:0")
            .await
            .expect("a port should be free");
        let address = listener
            .local_addr()
            .expect("the socket should be bound")
            .to_string();
        let server = tokio::spawn(async move {
            axum::serve(listener, router)
                .await
                .expect("the server should keep running");
        });
        Self {
            address,
            state,
            sender,
            server,
        }
    }

    pub(super) fn address(&self) -> &str {
        &self.address
    }

    /// Waits for the first poll and returns its time, or the initialization error.
    pub(super) async fn wait_for_init(&self) -> Result<Instant, String> {
        let mut started = self.state.started.subscribe();
        started
            .wait_for(Option::is_some)
            .await
            .expect("the sender should live as long as self")
            .clone()
            .expect("the startup result should be set")
    }

    /// Delivers an event at the next poll and waits for the outcome.
    pub(super) async fn deliver(
        &self,
        id: &str,
        timeout: Duration,
        event: &str,
        client_context: Option<String>,
    ) -> InvocationOutcome {
        let (reply, outcome) = oneshot::channel();
        let invocation = QueuedInvocation {
            id: id.to_owned(),
            timeout,
            event: event.to_string(),
            client_context,
            reply,
        };
        self.sender
            .send(invocation)
            .expect("the receiver should live as long as self");
        outcome.await.expect("the invocation should get a response")
    }
}

impl Drop for RuntimeApi {
    fn drop(&mut self) {
        self.server.abort();
    }
}

async fn handle_request(
    State(state): State<Arc<RuntimeApiState>>,
    uri: Uri,
    body: Bytes,
) -> Response {
    let path: Vec<&str> = uri.path().split('/').skip(1).collect();
    match path[..] {
        ["2018-06-01", "runtime", "invocation", "next"] => next_invocation(&state).await,
        ["2018-06-01", "runtime", "invocation", id, "response"] => {
            complete_invocation(&state, id, Ok(body)).into_response()
        }
        ["2018-06-01", "runtime", "invocation", id, "error"] => {
            complete_invocation(&state, id, Err(body)).into_response()
        }
        ["2018-06-01", "runtime", "init", "error"] => {
            state
                .started
                .send_replace(Some(Err(String::from_utf8_lossy(&body).into_owned())));
            StatusCode::ACCEPTED.into_response()
        }
        _ => StatusCode::NOT_FOUND.into_response(),
    }
}

async fn next_invocation(state: &RuntimeApiState) -> Response {
    if state.started.borrow().is_none() {
        state.started.send_replace(Some(Ok(Instant::now())));
    }
    let invocation = state.queue.lock().await.recv().await;
    let Some(QueuedInvocation {
        id,
        timeout,
        event,
        client_context,
        reply,
    }) = invocation
    else {
        return StatusCode::GONE.into_response();
    };
    let deadline = clock::now() + timeout;
    let headers = [
        ("Content-Type", "application/json".to_owned()),
        ("Lambda-Runtime-Aws-Request-Id", id.clone()),
        (
            "Lambda-Runtime-Deadline-Ms",
            deadline.as_millisecond().to_string(),
        ),
        (
            "Lambda-Runtime-Invoked-Function-Arn",
            format!(
                "arn:aws:lambda:{REGION}:111122223333:function:{}",
                state.function
            ),
        ),
        (
            "Lambda-Runtime-Trace-Id",
            "Root=1-5bef4de7-ad49b0e87f6ef6c87fc2e700;Sampled=0".to_owned(),
        ),
    ];
    let mut in_flight = state
        .in_flight
        .lock()
        .unwrap_or_else(PoisonError::into_inner);
    in_flight.insert(id, (clock::instant(), reply));
    (
        headers,
        client_context.map(|context| [("Lambda-Runtime-Client-Context", context)]),
        event,
    )
        .into_response()
}

fn complete_invocation(
    state: &RuntimeApiState,
    id: &str,
    body: Result<Bytes, Bytes>,
) -> StatusCode {
    let now = clock::instant();
    let mut in_flight = state
        .in_flight
        .lock()
        .unwrap_or_else(PoisonError::into_inner);
    let Some((since, reply)) = in_flight.remove(id) else {
        return StatusCode::BAD_REQUEST;
    };
    let (Ok(raw) | Err(raw)) = body.clone();
    let result = match body {
        Ok(result) => {
            serde_json::from_slice(&result).map_err(|error| invalid_response_error(&error, &result))
        }
        Err(error) => Err(serde_json::from_slice(&error)
            .unwrap_or_else(|cause| invalid_response_error(&cause, &error))),
    };
    // The receiver is gone if the scenario stopped waiting for this invocation.
    let _ = reply.send(InvocationOutcome {
        duration: now - since,
        result,
        body: raw,
    });
    StatusCode::ACCEPTED
}

fn invalid_response_error(error: &serde_json::Error, body: &[u8]) -> InvocationError {
    InvocationError {
        error_type: "Scenario.UnreadableAnswer".to_owned(),
        error_message: format!("{error}: {}", String::from_utf8_lossy(body)),
    }
}
