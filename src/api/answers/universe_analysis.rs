//! The answer of `universe:analyze`, with the names that existing front ends expect.

use std::collections::BTreeMap;

use universes::UniverseId;

answers! {
    /// What was measured of a universe. Unknown values are null.
    UniverseAnalysis {
        basic: UniverseBasics,
        performance: UniverseEfficiency,
        relationships: UniverseRelatives,
        health: UniverseHealth,
    }
    UniverseBasics {
        #[schemars(with = "String")]
        id: UniverseId,
        name: Option<String>,
        r#type: String,
        created_at: u64,
        last_modified: u64,
        snapshot_count: u64,
        snapshot_id: String,
        /// The id that existing servers give to the same state.
        compat_id: String,
    }
    UniverseEfficiency {
        state_complexity: StateComplexity,
        memory_efficiency: MemorySharing,
        access_patterns: AccessPatterns,
        optimization_opportunities: Vec<String>,
    }
    StateComplexity {
        /// Bytes of the state as JSON.
        size: u64,
        depth: usize,
        keys: usize,
        /// simple, moderate or complex.
        complexity: &'static str,
    }
    MemorySharing {
        state_size: u64,
        /// The bytes that it shares with no other universe.
        base_memory: u64,
        /// The shared part, from 0 to 1.
        efficiency: f64,
        /// excellent, good or poor.
        rating: &'static str,
    }
    /// The operations since the server started.
    AccessPatterns {
        total_operations: u64,
        operation_types: BTreeMap<String, u64>,
        /// In milliseconds.
        average_time_between_operations: Option<u64>,
        most_common_operation: Option<String>,
    }
    /// Related universes. Each list has at most 1,000.
    UniverseRelatives {
        #[schemars(with = "Option<String>")]
        parent_id: Option<UniverseId>,
        #[schemars(with = "Vec<String>")]
        children: Vec<UniverseId>,
        children_count: usize,
        #[schemars(with = "Vec<String>")]
        siblings: Vec<UniverseId>,
        #[schemars(with = "Vec<String>")]
        descendants: Vec<UniverseId>,
        descendants_count: usize,
    }
    UniverseHealth {
        integrity: UniverseIntegrity,
        performance: OperationSpeed,
        recommendations: Vec<String>,
    }
    /// Whether all objects of the state can be read and have their hashes.
    UniverseIntegrity {
        healthy: bool,
        issues: Vec<String>,
    }
    /// The operations of all universes.
    OperationSpeed {
        /// excellent, good or poor.
        rating: Option<&'static str>,
        mean_operation_ms: Option<f64>,
    }
}
