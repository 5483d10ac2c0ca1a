//! The research workspace over HTTP, with the paths and names of existing clients. Each route is a
//! method of `research:*`; only exports and the audit log have handlers of their own.

use actix_web::HttpResponseBuilder;
use actix_web::body::SizedStream;
use actix_web::http::StatusCode;
use actix_web::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE, RETRY_AFTER};
use actix_web::web::{self, Bytes, Path};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use futures_util::stream;
use schemars::{JsonSchema, schema_for};
use serde::Deserialize;
use serde_json::{Value as Json, json};

use super::answer::{RestError, RestResult, envelope, meta, no_store};
use super::method_route::{AnswerForm, MethodRoute, RouteAccess, bare, route};
use super::own_handler::{OwnHandler, own};
use super::request::RestRequest;
use super::rest_shape::RestShape;
use super::{body, study_stream};
use crate::api::{self, AuditListParams, ExportParams, ResearchExportPartParams, ResearchExportStatusParams};
use crate::gateway::health::iso_time;
use accounts::AuditRecord;
use research::ExportStatus;

/// The routes. Those of one path stand next to each other, and fixed paths before those with
/// braces.
pub(super) const ROUTES: &[MethodRoute] = &[
    bare("stream_study", "get", "/research/{id}/stream", api::RESEARCH_STUDY.name)
        .handled_by(study_stream::STREAM),
    bare("research_audit", "get", "/audit", api::AUDIT_LIST.name)
        .form(AnswerForm::Envelope)
        .handled_by(AUDIT),
    bare("download_export", "get", "/exports/{id}", api::RESEARCH_EXPORT_STATUS.name)
        .access(RouteAccess::Optional)
        .handled_by(STORED_EXPORT),
    route("get", "/domains", api::RESEARCH_DOMAINS.name).list("domains"),
    route("get", "/domains/{domain}", api::RESEARCH_DOMAIN.name),
    route("get", "/domains/{domain}/stats", api::RESEARCH_STATISTICS.name),
    route("get", "/algorithms", api::RESEARCH_ALGORITHMS.name).list("algorithms"),
    route("get", "/algorithms/search/{query}", api::RESEARCH_ALGORITHMS.name).list("algorithms"),
    route("get", "/algorithms/{id}", api::RESEARCH_ALGORITHM.name).cached(),
    route("get", "/leaderboard", api::RESEARCH_LEADERBOARD.name).cached(),
    route("get", "/leaderboard/{domain}", api::RESEARCH_LEADERBOARD.name).cached(),
    route("get", "/hypotheses", api::RESEARCH_HYPOTHESES.name).list("hypotheses"),
    route("post", "/hypotheses", api::RESEARCH_CREATE_HYPOTHESIS.name).status(201),
    route("post", "/hypotheses/validate", api::RESEARCH_EXAMINE.name).status(201),
    route("post", "/hypotheses/generate", api::RESEARCH_GENERATE.name).list("proposals"),
    route("get", "/hypotheses/questions", api::RESEARCH_QUESTIONS.name).list("categories"),
    route("get", "/hypotheses/{id}", api::RESEARCH_HYPOTHESIS.name),
    route("delete", "/hypotheses/{id}", api::RESEARCH_DELETE_HYPOTHESIS.name),
    route("post", "/hypotheses/{id}/opinion", api::RESEARCH_OPINION.name),
    route("post", "/hypotheses/{id}/validate", api::RESEARCH_VALIDATE.name).ignoring(&[
        "hypothesis_text",
        "hypothesis",
        "domain",
    ]),
    route("get", "/failures", api::RESEARCH_FAILURES.name).list("failures"),
    route("post", "/failures", api::RESEARCH_RECORD_FAILURE.name).status(201),
    route("post", "/failures/similar", api::RESEARCH_SIMILAR_FAILURES.name),
    route("delete", "/failures/{id}", api::RESEARCH_DELETE_FAILURE.name),
    route("get", "/instances", api::RESEARCH_INSTANCES.name).list("instances"),
    route("post", "/instances", api::RESEARCH_ADD_INSTANCE.name).status(201),
    route("delete", "/instances/{name}", api::RESEARCH_REMOVE_INSTANCE.name),
    route("get", "/runs", api::RESEARCH_RUNS.name).list("runs"),
    route("post", "/runs", api::RESEARCH_RUN.name).status(202),
    route("get", "/runs/{id}", api::RESEARCH_GET_RUN.name),
    route("post", "/benchmarks/{domain}", api::RESEARCH_BENCHMARK.name).status(202),
    route("get", "/research", api::RESEARCH_STUDIES.name).list("studies"),
    route("post", "/research", api::RESEARCH_START_STUDY.name).status(202),
    route("get", "/research/{id}", api::RESEARCH_STUDY.name),
    route("delete", "/research/{id}", api::RESEARCH_DELETE_STUDY.name),
    route("post", "/research/{id}/cancel", api::RESEARCH_CANCEL_STUDY.name),
    route("get", "/projects", api::RESEARCH_PROJECTS.name).list("projects"),
    route("post", "/projects", api::RESEARCH_CREATE_PROJECT.name).status(201),
    route("get", "/projects/{id}", api::RESEARCH_PROJECT.name),
    route("patch", "/projects/{id}", api::RESEARCH_UPDATE_PROJECT.name),
    route("delete", "/projects/{id}", api::RESEARCH_DELETE_PROJECT.name),
    route("post", "/projects/{id}/collaborators", api::RESEARCH_SET_MEMBER.name),
    route("delete", "/projects/{id}/collaborators/{user_id}", api::RESEARCH_REMOVE_MEMBER.name),
    route("post", "/projects/{id}/invitations", api::RESEARCH_INVITE.name).status(201),
    route("get", "/users/me/invitations", api::RESEARCH_INVITATIONS.name).list("invitations"),
    route("post", "/users/me/invitations/{project}", api::RESEARCH_ANSWER_INVITATION.name),
    route("post", "/projects/{id}/share", api::RESEARCH_SHARE.name),
    route("get", "/projects/{id}/comments", api::RESEARCH_COMMENTS.name).list("comments"),
    route("post", "/projects/{id}/comments", api::RESEARCH_COMMENT.name).status(201),
    route("get", "/projects/{id}/activity", api::RESEARCH_ACTIVITY.name).list("activity"),
    route("patch", "/comments/{id}", api::RESEARCH_EDIT_COMMENT.name),
    route("delete", "/comments/{id}", api::RESEARCH_DELETE_COMMENT.name),
    route("put", "/comments/{id}/reactions/{emoji}", api::RESEARCH_REACT.name),
    route("delete", "/comments/{id}/reactions/{emoji}", api::RESEARCH_REACT.name).with("remove", "true"),
    route("get", "/users/me/profile", api::RESEARCH_PROFILE.name),
    route("patch", "/users/me/profile", api::RESEARCH_UPDATE_PROFILE.name),
    route("get", "/users/me/recommendations", api::RESEARCH_RECOMMENDATIONS.name).list("algorithms"),
    route("get", "/users/me/notifications", api::RESEARCH_NOTIFICATIONS.name).list("notifications"),
    route("delete", "/users/me/notifications/{id}", api::RESEARCH_DISMISS.name),
    route("get", "/users/{user_id}", api::RESEARCH_PROFILE.name),
    route("get", "/export/status", api::RESEARCH_EXPORT_FORMATS.name),
    route("post", "/exports", api::RESEARCH_START_EXPORT.name).status(202),
    route("get", "/exports/{id}/status", api::RESEARCH_EXPORT_STATUS.name),
    route("get", "/webhooks", api::RESEARCH_WEBHOOKS.name).list("webhooks"),
    route("post", "/webhooks", api::RESEARCH_CREATE_WEBHOOK.name).status(201),
    route("patch", "/webhooks/{id}", api::RESEARCH_UPDATE_WEBHOOK.name),
    route("delete", "/webhooks/{id}", api::RESEARCH_DELETE_WEBHOOK.name),
    route("post", "/webhooks/{id}/test", api::RESEARCH_REDELIVER.name).status(202),
    route("get", "/webhooks/{id}/deliveries", api::RESEARCH_DELIVERIES.name).list("deliveries"),
    route("post", "/webhooks/{id}/deliveries/{delivery}", api::RESEARCH_REDELIVER.name).status(202),
    route("get", "/analytics/trends", api::RESEARCH_TRENDS.name),
    route("get", "/analytics/monthly", api::RESEARCH_MONTHLY.name),
    route("get", "/analytics/compare", api::RESEARCH_COMPARE.name),
    route("get", "/analytics/domains/{domain}", api::RESEARCH_STATISTICS.name),
    route("get", "/analytics/select/{domain}", api::RESEARCH_SELECT.name).list("algorithms"),
    bare("export", "post", "/export/{kind}", api::RESEARCH_EXPORT.name).handled_by(EXPORT),
];

const EXPORT: OwnHandler =
    own(|route| route.to(export), "Exports algorithms, the leaderboard, a report or hypotheses as a file.")
        .answering::<Json>()
        .media_type("*/*")
        .reading(&[("query", "format", "As in the body"), ("query", "domain", "Only a domain")]);

async fn export(rest: RestRequest, kind: Path<String>, payload: web::Payload) -> RestResult {
    rest.check(api::RESEARCH_EXPORT.name)?;
    let mut params = match body::json(&rest.request, payload).await? {
        Json::Null => json!({}),
        params => RestShape::of(&schema_for!(ExportParams).to_value()).read(params),
    };
    if let Json::Object(params) = &mut params {
        for (name, text) in form_urlencoded::parse(rest.request.query_string().as_bytes()) {
            match &*name {
                "format" => drop(params.insert("format".to_owned(), text.into())),
                "domain" => drop(params.insert("filters".to_owned(), json!({ "domain": text }))),
                _ => {}
            }
        }
        params.insert("kind".to_owned(), kind.into_inner().into());
    }
    let file = rest.call(api::RESEARCH_EXPORT.with_json(params)).await?;
    let (bytes, mut answer) =
        (STANDARD.decode(file.base64).unwrap_or_default(), download(&file.name, &file.media_type));
    Ok(answer.body(bytes))
}

/// The head of a response that a browser saves as a file.
fn download(name: &str, media_type: &str) -> HttpResponseBuilder {
    let mut answer = no_store(StatusCode::OK);
    answer.insert_header((CONTENT_TYPE, media_type));
    answer.insert_header((CONTENT_DISPOSITION, format!("attachment; filename=\"{name}\"")));
    answer
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ExportQuery {
    key: String,
}

const STORED_EXPORT: OwnHandler = own(
    |route| route.to(stored_export),
    "Downloads a file that was written in the background. Its key is the permission.",
)
.answering::<Json>()
.media_type("*/*")
.statuses(&[(202, "It is still being written"), (409, "It could not be written")]);

async fn stored_export(rest: RestRequest, id: Path<String>) -> RestResult {
    let ExportQuery { key } = body::query(&rest.request)?;
    let id = body::parse("id", id.into_inner())?;
    let export = rest
        .call(api::RESEARCH_EXPORT_STATUS.with(&ResearchExportStatusParams { id, key: key.clone() }))
        .await?;
    let file = match export.file.status {
        ExportStatus::Completed => export.file,
        ExportStatus::Failed => {
            return Err(RestError::plain(409, "CONFLICT", export.file.error.unwrap_or_default()));
        }
        ExportStatus::Pending => {
            let mut answer = no_store(StatusCode::ACCEPTED);
            answer.insert_header((RETRY_AFTER, "1"));
            let data = rest.in_rest_shape(api::RESEARCH_EXPORT_STATUS.name, json!(export));
            return Ok(answer.json(json!({ "status": "success", "data": data, "meta": meta(&rest.request) })));
        }
    };
    let mut answer = download(&file.name.unwrap_or_default(), &file.media_type.unwrap_or_default());
    let parts = file.parts;
    // One part at a time is in memory, however slowly it is read.
    let content = stream::try_unfold((rest, 0), move |(rest, part)| {
        let request =
            api::RESEARCH_EXPORT_PART.with(&ResearchExportPartParams { id, key: key.clone(), part });
        async move {
            if part == parts {
                return Ok::<_, std::io::Error>(None);
            }
            let found =
                rest.call_again(request).await.map_err(|error| std::io::Error::other(error.to_string()))?;
            Ok(Some((Bytes::from(STANDARD.decode(found.base64).unwrap_or_default()), (rest, part + 1))))
        }
    });
    Ok(answer.body(SizedStream::new(file.bytes as u64, content)))
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct AuditQuery {
    /// Only actions of the user with this id or name.
    user_id: Option<String>,
    /// Only these actions, such as create, update, delete or validate.
    action: Option<String>,
    /// Only actions on such resources, such as project.
    resource_type: Option<String>,
    /// Only from this time on (RFC 3339).
    since: Option<String>,
    /// Only before this time.
    until: Option<String>,
    /// The number of the last record of an earlier page.
    before: Option<u64>,
    /// The maximum number of records, up to 1000.
    limit: Option<usize>,
}

const AUDIT: OwnHandler =
    own(|route| route.to(audit), "Lists the audit log, newest first. It needs the permission admin:audit.")
        .taking::<AuditQuery>()
        .answering::<Vec<Json>>();

async fn audit(rest: RestRequest) -> RestResult {
    let AuditQuery { user_id, action, resource_type, since, until, before, limit } =
        body::query(&rest.request)?;
    let target = resource_type.map(|kind| format!("{kind}:"));
    let params = AuditListParams { user: user_id, action, target, since, until, before, limit };
    let record = |AuditRecord { number, at, caller, action, target, before, after, previous, .. }| {
        let (kind, id) = target.split_once(':').unwrap_or_default();
        json!({
            "id": number,
            "user_id": caller.user.map(|user| user.to_string()).or_else(|| caller.name.clone()),
            "user_name": caller.name,
            "action": action.rsplit('.').next(),
            "resource_type": kind,
            "resource_id": id,
            "changes": { "before": before, "after": after },
            "timestamp": iso_time(at),
            "ip_address": caller.address,
            "prev_hash": previous,
        })
    };
    let found = rest.call(api::AUDIT_LIST.with(&params)).await?;
    Ok(envelope(&rest.request, found.records.into_iter().map(record).collect::<Vec<_>>()))
}
