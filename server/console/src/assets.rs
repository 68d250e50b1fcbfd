//! The files of the page, from inside the binary.

use axum::{Router, http::header, routing::get};

use crate::Console;

const SCRIPT: &str = "text/javascript; charset=utf-8";

const FILES: [(&str, &str, &str); 16] = [
    ("/", "text/html; charset=utf-8", include_str!("../web/index.html")),
    ("/console/style.css", "text/css; charset=utf-8", include_str!("../web/style.css")),
    ("/console/icon.svg", "image/svg+xml", include_str!("../web/icon.svg")),
    ("/console/main.js", SCRIPT, include_str!("../web/main.js")),
    ("/console/api.js", SCRIPT, include_str!("../web/api.js")),
    ("/console/dom.js", SCRIPT, include_str!("../web/dom.js")),
    ("/console/format.js", SCRIPT, include_str!("../web/format.js")),
    ("/console/charts.js", SCRIPT, include_str!("../web/charts.js")),
    ("/console/plan.js", SCRIPT, include_str!("../web/plan.js")),
    ("/console/pages/overview.js", SCRIPT, include_str!("../web/pages/overview.js")),
    ("/console/pages/cluster.js", SCRIPT, include_str!("../web/pages/cluster.js")),
    ("/console/pages/statements.js", SCRIPT, include_str!("../web/pages/statements.js")),
    ("/console/pages/connections.js", SCRIPT, include_str!("../web/pages/connections.js")),
    ("/console/pages/activity.js", SCRIPT, include_str!("../web/pages/activity.js")),
    ("/console/pages/lists.js", SCRIPT, include_str!("../web/pages/lists.js")),
    ("/console/pages/sql.js", SCRIPT, include_str!("../web/pages/sql.js")),
];

const PLOTLY: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/plotly.js.gz"));

pub(crate) fn routes() -> Router<Console> {
    // Every browser takes gzip.
    let headers =
        [(header::CONTENT_TYPE, SCRIPT), (header::CONTENT_ENCODING, "gzip"), (header::CACHE_CONTROL, "max-age=86400")];
    let routes = Router::new().route("/console/plotly.js", get((headers, PLOTLY)));
    FILES
        .into_iter()
        .fold(routes, |routes, (path, kind, text)| routes.route(path, get(([(header::CONTENT_TYPE, kind)], text))))
}
