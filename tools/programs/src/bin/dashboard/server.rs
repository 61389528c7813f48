//! Imitates AWS for the browser: serves the page, invokes functions, and starts and stops the
//! masters.

use std::sync::Arc;

use axum::extract::{Path, State};
use axum::http::{StatusCode, header};
use axum::response::{Html, IntoResponse};
use axum::routing::{get, post};
use axum::{Json, Router};
use scenarios::browser;
use serde_json::{Value, json};
use tokio::net::TcpListener;

use crate::Dashboard;
use crate::scene::Scene;

/// Serves until the process ends. Returns the address.
pub(crate) async fn serve(scene: Scene) -> Dashboard<String> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let address = listener.local_addr()?;
    let script = std::fs::read_to_string(
        browser::folder().join("node_modules/dompurify/dist/purify.min.js"),
    )?;
    let router = Router::new()
        .route("/", get(page))
        .route(
            "/purify.min.js",
            get(|| async { ([(header::CONTENT_TYPE, "text/javascript")], script) }),
        )
        .route("/invoke", post(invoke))
        .route("/masters/{state}", post(masters))
        .with_state(Arc::new(scene));
    tokio::spawn(axum::serve(listener, router).into_future());
    Ok(format!("http://{address}/"))
}

async fn page() -> Html<&'static str> {
    Html(include_str!("../../../../browser/dashboard.html"))
}

/// Does the same as Lambda's `Invoke`: returns a function's answer or its error.
async fn invoke(State(scene): State<Arc<Scene>>, Json(asked): Json<Value>) -> Json<Value> {
    let name = asked["endpoint"]
        .as_str()
        .and_then(|arn| arn.rsplit('-').next())
        .unwrap_or_default();
    let Some(function) = scene.function(name) else {
        return Json(
            json!({"errorType": "ResourceNotFoundException", "errorMessage": asked["endpoint"]}),
        );
    };
    let answer = function.invoke(asked["event"].clone()).await;
    Json(answer.unwrap_or_else(
        |error| json!({"errorType": error.error_type, "errorMessage": error.error_message}),
    ))
}

async fn masters(State(scene): State<Arc<Scene>>, Path(state): Path<String>) -> impl IntoResponse {
    match state.as_str() {
        "up" => scene.masters_up().await,
        "down" => scene.masters_down().await,
        _ => return StatusCode::NOT_FOUND,
    }
    StatusCode::NO_CONTENT
}
