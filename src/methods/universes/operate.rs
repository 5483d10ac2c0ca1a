//! `universe:operate`: runs an operation by its name, with the parameters and responses that
//! existing front ends expect. `docs/universes.md` lists the operations.

use std::time::Instant;

use serde::de::DeserializeOwned;
use serde_json::{Map, Value as Json, json};

use super::super::errors;
use super::create::make;
use super::history::state_ref;
use super::params::{Analyze, Branch, Clone, Commit, Diff, Materialize, Merge, Restore, Snapshot, Update};
use super::{ADMIN, UniverseDeps, analyze, id, merge, shapes, state};
use crate::api::{OperationMetadata, UniverseOperateParams, UniverseOperated};
use protocol::ErrorCode;
use session::dispatch::{Context, MethodError};
use universes::{CommitNote, CreateRequest, FileFilter, MergeRequest, UniverseError, UniverseId};

/// The maximum number of paths in a diff.
const PATHS_MAX: usize = 10_000;

pub(super) async fn operate(
    ctx: Context,
    deps: UniverseDeps,
    params: UniverseOperateParams,
) -> Result<UniverseOperated, MethodError> {
    let began = Instant::now();
    let universe = id("universe", &params.universe)?;
    let known = deps.universes.get(universe).map_err(|error| errors::universe(&error))?;
    let work = OperationRunner { ctx: &ctx, deps: &deps, universe };
    let (result, report) = work.run(&params.operation, params.params).await?;
    let took = began.elapsed();
    deps.publish_operation(universe, &params.operation, &report, took).await;
    let index = deps.universes.get(universe).map_or(known.head.operations, |now| now.head.operations);
    Ok(UniverseOperated {
        operation_id: uuid::Uuid::new_v4().to_string(),
        operation: params.operation,
        result,
        performance: shapes::performance(took),
        metadata: OperationMetadata {
            universe_id: universe,
            timestamp: deps.universes.now_ms(),
            operation_index: index,
        },
    })
}

/// The response of an operation, and the result that its event carries.
type OperationResult = (Json, Json);

struct OperationRunner<'a> {
    ctx: &'a Context,
    deps: &'a UniverseDeps,
    universe: UniverseId,
}

/// Parses the parameters of an operation.
fn read<P: DeserializeOwned>(params: Map<String, Json>) -> Result<P, MethodError> {
    let wrong = |error| MethodError::invalid([format!("/params: {error}")]);
    serde_json::from_value(params.into()).map_err(wrong)
}

fn report(error: &UniverseError) -> MethodError {
    errors::universe(error)
}

const OPERATIONS: &str =
    "snapshot, clone, update, branch, merge, analyze, commit, restore, diff or materialize";

impl OperationRunner<'_> {
    async fn run(&self, operation: &str, params: Map<String, Json>) -> Result<OperationResult, MethodError> {
        match operation {
            "snapshot" => self.snapshot(read(params)?).await,
            "clone" => self.fork(read(params)?).await,
            "branch" => self.branch(read(params)?).await,
            "update" => self.update(read(params)?).await,
            "merge" => self.merge(read(params)?).await,
            "analyze" => self.until_deadline(self.analyze(&read(params)?)).await,
            "commit" => self.commit(read(params)?).await,
            "restore" => self.restore(read(params)?).await,
            "diff" => self.until_deadline(self.diff(read(params)?)).await,
            "materialize" => self.until_deadline(self.materialize(read(params)?)).await,
            other => {
                Err(MethodError::invalid([format!("/operation: \"{other}\" is unknown: use {OPERATIONS}")]))
            }
        }
    }

    /// Drops an operation that commits nothing at the deadline, so that it leaves its queue.
    async fn until_deadline<T>(
        &self,
        work: impl Future<Output = Result<T, MethodError>>,
    ) -> Result<T, MethodError> {
        tokio::time::timeout(self.ctx.remaining(), work).await.map_err(|_| ErrorCode::RequestTimeout)?
    }

    async fn snapshot(&self, params: Snapshot) -> Result<OperationResult, MethodError> {
        let Snapshot { name, description, tags, .. } = params;
        let author = self.ctx.principal().name().map(str::to_owned);
        let message = description.clone().or_else(|| name.clone()).unwrap_or_default();
        let note = CommitNote { message, author, name, description, tags, automatic: false };
        let committed =
            self.deps.universes.commit(self.universe, note).await.map_err(|error| report(&error))?;
        let (id, universes) = (committed.commit.to_string(), self.deps.universes.clone());
        let (commit_id, commit) =
            self.deps.read_blocking(self.ctx, move || universes.resolve_commit(&id)).await?;
        let metadata = json!({
            "type": "snapshot",
            "universeId": self.universe,
            "snapshotId": committed.snapshot.to_string(),
            "operation": "create_snapshot",
        });
        let mut snapshot = shapes::snapshot(self.universe, commit_id, &commit);
        if let (Json::Object(about), more) = (&mut snapshot["metadata"], params.metadata) {
            for (name, value) in more {
                about.entry(name).or_insert(value);
            }
        }
        Ok((json!({ "snapshot": snapshot, "metadata": metadata }), metadata))
    }

    async fn fork(&self, params: Clone) -> Result<OperationResult, MethodError> {
        let request = CreateRequest {
            count: 1,
            parent: Some(self.universe),
            empty: !params.copy_state,
            name: params.name,
            metadata: params.metadata,
            inherit_metadata: params.inherit_metadata,
            ..CreateRequest::default()
        };
        let (id, clone) = self.create_and_publish(request).await?;
        let metadata = json!({
            "type": "clone",
            "sourceId": self.universe,
            "cloneId": id,
            "operation": "clone_universe",
        });
        Ok((json!({ "clone": clone, "metadata": metadata }), metadata))
    }

    async fn branch(&self, params: Branch) -> Result<OperationResult, MethodError> {
        let mut metadata = params.metadata;
        metadata.insert("branchType".to_owned(), params.branch_type.as_str().into());
        let request = CreateRequest {
            count: 1,
            parent: Some(self.universe),
            state: params.modifications,
            name: params.name,
            metadata,
            inherit_metadata: true,
            ..CreateRequest::default()
        };
        let (id, branch) = self.create_and_publish(request).await?;
        let metadata = json!({
            "type": "branch",
            "sourceId": self.universe,
            "branchId": id,
            "branchType": params.branch_type,
            "operation": "branch_universe",
        });
        Ok((json!({ "branch": branch, "metadata": metadata }), metadata))
    }

    /// Creates one universe and publishes the event.
    async fn create_and_publish(&self, request: CreateRequest) -> Result<(UniverseId, Json), MethodError> {
        let began = Instant::now();
        let made = make(self.deps, request).await?;
        let universe = made.first().ok_or_else(|| MethodError::from(ErrorCode::UniverseNotFound))?;
        let about = shapes::metadata(&self.deps.universes, universe);
        self.deps.publish_created(std::slice::from_ref(&about), began.elapsed()).await;
        let id = universe.head.id;
        Ok((id, json!({ "id": id, "metadata": about })))
    }

    async fn update(&self, params: Update) -> Result<OperationResult, MethodError> {
        let fields: Vec<String> = params.updates.keys().cloned().collect();
        let updated = self.deps.universes.update(self.universe, params.updates, params.merge).await;
        let updated = updated.map_err(|error| report(&error))?;
        let metadata = state::update_report(self.universe, &updated, &fields);
        let result =
            json!({ "success": true, "sizeChange": updated.size_change, "cowTriggered": updated.shared });
        Ok((json!({ "updateResult": result, "metadata": metadata }), metadata))
    }

    async fn merge(&self, params: Merge) -> Result<OperationResult, MethodError> {
        let (strategy, sources) = (params.merge_strategy, params.source_ids);
        let request = MergeRequest {
            target: self.universe,
            sources: merge::ids(&sources)?,
            strategy,
            on_conflict: params.on_conflict,
            resolutions: params.resolutions,
            note: merge::note(self.ctx, None, &sources),
        };
        let merged = self.deps.universes.merge_permitted(request, self.deps.may_write_keys(self.ctx)).await;
        let merged = merged.map_err(|error| self.deps.method_error(self.ctx, error))?;
        let metadata = merge::report(self.universe, &sources, strategy);
        let mut result = json!(merge::result(&merged));
        result["success"] = true.into();
        result["cowTriggered"] = (merged.changes > 0).into();
        result["sourceIds"] = sources.into();
        result["mergeStrategy"] = json!(strategy);
        Ok((json!({ "mergeResult": result, "metadata": metadata }), metadata))
    }

    async fn analyze(&self, params: &Analyze) -> Result<OperationResult, MethodError> {
        let analysis = analyze::analysis(self.ctx, self.deps, self.universe).await?;
        let metadata =
            json!({ "type": "analysis", "universeId": self.universe, "analysisType": params.kind });
        Ok((json!({ "analysis": analysis, "metadata": metadata }), metadata))
    }

    async fn commit(&self, params: Commit) -> Result<OperationResult, MethodError> {
        let began = Instant::now();
        let author = self.ctx.principal().name().map(str::to_owned);
        let note = CommitNote { author, ..CommitNote::message(params.message) };
        let committed =
            self.deps.universes.commit(self.universe, note).await.map_err(|error| report(&error))?;
        let took = began.elapsed();
        let metadata = json!({ "type": "commit", "universeId": self.universe, "snapshotId": committed.snapshot.to_string() });
        let result = json!({
            "success": true,
            "snapshotId": committed.snapshot.to_string(),
            "commitId": committed.commit.to_string(),
            "insight": committed.insight,
            "metrics": {
                "commitTime": took.as_micros() as u64,
                "executionTime": took.as_secs_f64() * 1_000.0,
                "vstLatency": took.as_micros() as u64,
            },
        });
        Ok((result, metadata))
    }

    async fn restore(&self, params: Restore) -> Result<OperationResult, MethodError> {
        let began = Instant::now();
        let may_write = self.deps.may_write_keys(self.ctx);
        let restored =
            self.deps.universes.restore_permitted(self.universe, params.snapshot_id, may_write).await;
        let snapshot = restored.map_err(|error| report(&error))?.to_string();
        let metadata = json!({ "type": "restore", "universeId": self.universe, "snapshotId": snapshot });
        let restore_us = began.elapsed().as_micros() as u64;
        let result =
            json!({ "success": true, "snapshotId": snapshot, "metrics": { "restoreTime": restore_us } });
        Ok((result, metadata))
    }

    async fn diff(&self, params: Diff) -> Result<OperationResult, MethodError> {
        let (from, to) = (params.from_snapshot, params.to_snapshot);
        let (universes, sides, values) =
            (self.deps.universes.clone(), (state_ref(&from), state_ref(&to)), params.values);
        let diff = self
            .deps
            .read_blocking(self.ctx, move || universes.diff(&sides.0, &sides.1, PATHS_MAX, values))
            .await?;
        let diff = self.deps.redact_diff(self.ctx, diff);
        let metadata = json!({ "type": "diff", "universeId": self.universe });
        let result = json!({
            "fromSnapshot": from,
            "toSnapshot": to,
            "diffStats": diff.stats,
            "added": diff.added,
            "changed": diff.changed,
            "deleted": diff.deleted,
        });
        Ok((result, metadata))
    }

    async fn materialize(&self, params: Materialize) -> Result<OperationResult, MethodError> {
        if !self.ctx.principal().has_permission(ADMIN) {
            return Err(MethodError::permission(ADMIN));
        }
        let Materialize { snapshot_id, output_dir, include, exclude } = params;
        let from = snapshot_id.unwrap_or_else(|| self.universe.to_string());
        let (universes, filter) = (self.deps.universes.clone(), FileFilter { include, exclude });
        let written = self
            .deps
            .read_blocking(self.ctx, move || universes.materialize(&state_ref(&from), &output_dir, &filter))
            .await?;
        let metadata = json!({ "type": "materialize", "universeId": self.universe });
        let metrics = json!({ "files": written.files, "bytes": written.bytes });
        let result = json!({
            "snapshotId": written.snapshot_id,
            "outputDir": written.output_dir,
            "metrics": metrics,
        });
        Ok((result, metadata))
    }
}
