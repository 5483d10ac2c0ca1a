//! `universe:analyze` and `universe:stats`: analysis of one universe, and statistics of all. Every
//! number is measured; unknown values are null.

use std::collections::BTreeMap;

use super::super::errors;
use super::{UniverseDeps, id};
use crate::api::{
    AccessPatterns, IgnoredParams, MemorySharing, OperationSpeed, StateComplexity, UniverseAnalysis,
    UniverseAnalyzeParams, UniverseBasics, UniverseCache, UniverseDistribution, UniverseEfficiency,
    UniverseHealth, UniverseIntegrity, UniverseObjects, UniverseRelatives, UniverseStatistics,
};
use protocol::ErrorCode;
use session::dispatch::{Context, MethodError};
use universes::{StateShape, Universe, UniverseError, UniverseId, Universes};

pub(super) async fn analyze(
    ctx: Context,
    deps: UniverseDeps,
    params: UniverseAnalyzeParams,
) -> Result<UniverseAnalysis, MethodError> {
    analysis(&ctx, &deps, id("universe", &params.universe)?).await
}

/// The maximum number of related universes to list.
const LISTED_MAX: usize = 1_000;

pub(super) async fn analysis(
    ctx: &Context,
    deps: &UniverseDeps,
    id: UniverseId,
) -> Result<UniverseAnalysis, MethodError> {
    let universe = deps.universes.get(id).map_err(|error| errors::universe(&error))?;
    let universes = deps.universes.clone();
    let examined = move || {
        let shape = (universes.shape(id)?, universes.legacy_id(id)?);
        let issue = match universes.verify(id) {
            Ok(()) => None,
            Err(error @ (UniverseError::Damaged(_) | UniverseError::Objects(_))) => Some(error.to_string()),
            Err(error) => return Err(error),
        };
        Ok((shape, issue))
    };
    let examined =
        deps.analyses.run(ctx.caller_key(), examined).await.map_err(|_| ErrorCode::InternalError)?;
    let ((shape, legacy_id), issue) = examined.map_err(|error| errors::universe(&error))?;
    let head = &universe.head;
    let mean_ms = deps.universes.stats().mean_seconds.map(|seconds| seconds * 1_000.0);
    let advice = advice(&deps.universes, &universe, shape);
    Ok(UniverseAnalysis {
        basic: UniverseBasics {
            id,
            name: head.name.clone(),
            r#type: head.kind.clone(),
            created_at: head.created_at,
            last_modified: head.last_modified,
            snapshot_count: head.snapshots,
            snapshot_id: head.root.to_string(),
            compat_id: legacy_id.to_string(),
        },
        performance: UniverseEfficiency {
            state_complexity: StateComplexity {
                size: head.sizes.json_bytes,
                depth: shape.depth,
                keys: shape.keys,
                complexity: complexity(shape.keys),
            },
            memory_efficiency: memory_sharing(&universe),
            access_patterns: access_patterns(deps, &universe),
            optimization_opportunities: advice.clone(),
        },
        relationships: relationships(&deps.universes, &universe),
        health: UniverseHealth {
            integrity: UniverseIntegrity { healthy: issue.is_none(), issues: issue.into_iter().collect() },
            performance: OperationSpeed {
                rating: mean_ms.map(|ms| rating(ms, [50.0, 100.0])),
                mean_operation_ms: mean_ms,
            },
            recommendations: advice,
        },
    })
}

fn memory_sharing(universe: &Universe) -> MemorySharing {
    let (all, own) = (universe.head.sizes.bytes(), universe.own_bytes());
    let unshared = own.min(all) as f64 / all.max(1) as f64;
    MemorySharing {
        state_size: all,
        base_memory: own,
        efficiency: 1.0 - unshared,
        rating: rating(unshared, [0.1, 0.5]),
    }
}

fn access_patterns(deps: &UniverseDeps, universe: &Universe) -> AccessPatterns {
    let counts = deps.counts(universe.head.id);
    let total: u64 = counts.values().sum();
    let uptime_ms = deps.universes.uptime().as_millis() as u64;
    let since_ms = deps.universes.now_ms().saturating_sub(universe.head.created_at).min(uptime_ms);
    AccessPatterns {
        total_operations: total,
        average_time_between_operations: since_ms.checked_div(total),
        most_common_operation: counts.iter().max_by_key(|(_, count)| **count).map(|(name, _)| name.clone()),
        operation_types: counts,
    }
}

fn complexity(keys: usize) -> &'static str {
    match keys {
        0..10 => "simple",
        10..100 => "moderate",
        _ => "complex",
    }
}

/// Rates a number of which less is better.
fn rating(number: f64, [excellent, good]: [f64; 2]) -> &'static str {
    match number {
        _ if number < excellent => "excellent",
        _ if number < good => "good",
        _ => "poor",
    }
}

fn advice(universes: &Universes, universe: &Universe, shape: StateShape) -> Vec<String> {
    let (_, children) = universes.children(universe.head.id, 0);
    let all = [
        (
            shape.depth > 5,
            format!("the state is {} levels deep; a flatter state has shorter paths", shape.depth),
        ),
        (
            universe.head.snapshots > 10,
            format!("{} snapshots exist; universe:gc deletes old ones", universe.head.snapshots),
        ),
        (
            children > 100,
            format!("the universe has {children} forks; delete those that are no longer needed"),
        ),
    ];
    all.into_iter().filter(|(applies, _)| *applies).map(|(_, text)| text).collect()
}

fn relationships(universes: &Universes, universe: &Universe) -> UniverseRelatives {
    let head = &universe.head;
    let siblings = head.parent.map_or_else(Vec::new, |parent| universes.children(parent, LISTED_MAX).0);
    let siblings: Vec<_> = siblings.into_iter().filter(|id| *id != head.id).collect();
    let (children, children_count) = universes.children(head.id, LISTED_MAX);
    let mut descendants = universes.descendants(head.id);
    let descendants_count = descendants.len();
    descendants.truncate(LISTED_MAX);
    UniverseRelatives {
        parent_id: head.parent,
        children,
        children_count,
        siblings,
        descendants,
        descendants_count,
    }
}

pub(super) async fn stats(
    ctx: Context,
    deps: UniverseDeps,
    _: Option<IgnoredParams>,
) -> Result<UniverseStatistics, MethodError> {
    let universes = deps.universes.clone();
    let (stats, distribution) =
        deps.read_blocking(&ctx, move || Ok((universes.stats(), distribution(&universes)))).await?;
    let uptime = deps.universes.uptime();
    let (cache, objects) = (stats.objects.cache, stats.objects);
    let lookups = cache.hits + cache.misses;
    Ok(UniverseStatistics {
        universes: stats.universes,
        universes_max: stats.universes_max,
        created: stats.created,
        deleted: stats.deleted,
        operations: stats.operations,
        failures: stats.failures,
        mean_operation_ms: stats.mean_seconds.map(|seconds| seconds * 1_000.0),
        operations_per_second: stats.operations as f64 / uptime.as_secs_f64().max(1.0),
        peak: stats.peak.max(stats.universes as u64),
        batch_operations: stats.batch_operations,
        mean_creation_ms: stats.mean_creation_seconds.map(|seconds| seconds * 1_000.0),
        waiting: stats.waiting,
        bytes_per_universe: (stats.universes > 0).then(|| stats.own_bytes / stats.universes as u64),
        commits: stats.snapshots,
        distribution,
        overlay_bytes: stats.overlay_bytes,
        objects: UniverseObjects {
            count: objects.objects,
            file_bytes: objects.file_bytes,
            written: objects.written.objects,
            written_bytes: objects.written.bytes,
        },
        cache: UniverseCache {
            hits: cache.hits,
            misses: cache.misses,
            evictions: cache.evictions,
            items: cache.items,
            bytes: cache.bytes,
            hit_rate: (lookups > 0).then(|| cache.hits as f64 / lookups as f64),
        },
    })
}

/// Counts universes by type, age, size and number of entries.
fn distribution(universes: &Universes) -> UniverseDistribution {
    let mut by: [BTreeMap<String, u64>; 4] = Default::default();
    let now_ms = universes.now_ms();
    for universe in universes.list(0, usize::MAX) {
        let head = &universe.head;
        let age = match now_ms.saturating_sub(head.created_at) / 60_000 {
            0 => "minute",
            1..60 => "hour",
            60..1_440 => "day",
            _ => "older",
        };
        let size = match head.sizes.bytes() {
            0..1_024 => "under1KiB",
            1_024..1_048_576 => "under1MiB",
            _ => "larger",
        };
        for (by, word) in
            by.iter_mut().zip([head.kind.as_str(), age, size, complexity(head.sizes.entries as usize)])
        {
            *by.entry(word.to_owned()).or_default() += 1;
        }
    }
    let [by_type, by_age, by_size, by_complexity] = by;
    UniverseDistribution { by_type, by_age, by_size, by_complexity }
}
