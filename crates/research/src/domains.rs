//! The seven domains of research: what they are about, and which rules apply to their hypotheses.

use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::examination::Science;

/// A domain. Names are read without regard to case.
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Debug)]
#[allow(missing_docs, reason = "the table has their names")]
pub enum Domain {
    Quantum,
    Materials,
    Optimization,
    Ml,
    Nas,
    Synthesis,
    Graph,
}

/// What is known of a domain before anything was measured.
#[derive(Clone, Copy, Debug)]
pub struct AboutDomain {
    /// The domain.
    pub domain: Domain,
    /// The text that names it in requests.
    pub id: &'static str,
    /// Its name.
    pub name: &'static str,
    /// What it is about.
    pub description: &'static str,
    /// Words that point to it.
    pub keywords: [&'static str; 5],
    /// What its methods act on, and what they are measured by: words for the hypothesis generator.
    pub subjects: [&'static str; 4],
    /// Methods that are used in it.
    pub methods: [&'static str; 4],
    /// What its methods are measured by.
    pub measures: [&'static str; 3],
    /// Its usual benchmarks.
    pub benchmarks: &'static [&'static str],
}

/// All domains.
pub const DOMAINS: [AboutDomain; 7] = [
    AboutDomain {
        domain: Domain::Quantum,
        id: "quantum",
        name: "Quantum Computing",
        description: "Algorithms for quantum computers: circuits, error correction, hybrid methods",
        keywords: ["quantum", "gates", "circuits", "qubits", "entanglement"],
        subjects: ["variational circuits", "small molecules", "noisy two-qubit gates", "MaxCut instances"],
        methods: ["warm starts", "adaptive ansatz growth", "error mitigation", "circuit cutting"],
        measures: ["the energy error", "the circuit depth", "the number of shots"],
        benchmarks: &["QAOA on MaxCut", "VQE ground states", "Grover search", "Shor factoring"],
    },
    AboutDomain {
        domain: Domain::Materials,
        id: "materials",
        name: "Materials Science",
        description: "Structures and properties of materials, and how to predict them",
        keywords: ["materials", "crystals", "structures", "properties", "synthesis"],
        subjects: ["perovskites", "layered oxides", "alloys with defects", "porous frameworks"],
        methods: [
            "graph neural networks",
            "transfer learning",
            "active learning",
            "symmetry-aware descriptors",
        ],
        measures: ["the band gap error", "the formation energy error", "the number of simulations"],
        benchmarks: &["ICSD", "Materials Project", "formation energy", "band gap", "elastic constants"],
    },
    AboutDomain {
        domain: Domain::Optimization,
        id: "optimization",
        name: "Combinatorial Optimization",
        description: "Assignment, routing and scheduling: problems with too many solutions to try all",
        keywords: ["optimization", "qap", "tsp", "combinatorial", "heuristics"],
        subjects: [
            "assignment problems",
            "tours through clustered cities",
            "sparse flow matrices",
            "job shops",
        ],
        methods: ["tabu search", "memetic search", "adaptive cooling", "ant colonies with local search"],
        measures: ["the gap to the best known solution", "the time to a 1% gap", "the spread between seeds"],
        benchmarks: &["QAPLIB", "TSPLIB"],
    },
    AboutDomain {
        domain: Domain::Ml,
        id: "ml",
        name: "Machine Learning",
        description: "Models that learn from data: architectures, training, transfer",
        keywords: ["ml", "neural", "networks", "training", "architectures"],
        subjects: [
            "image classifiers",
            "language models",
            "models with few labels",
            "networks on small devices",
        ],
        methods: ["distillation", "data augmentation", "sparse attention", "early stopping"],
        measures: ["the test error", "the training time", "the memory at inference"],
        benchmarks: &["MNIST", "CIFAR-10", "ImageNet"],
    },
    AboutDomain {
        domain: Domain::Nas,
        id: "nas",
        name: "Neural Architecture Search",
        description: "Finding network architectures automatically, at little cost",
        keywords: ["nas", "architecture", "search", "automated", "design"],
        subjects: [
            "cell-based spaces",
            "hardware-aware spaces",
            "small budgets",
            "spaces with many equal networks",
        ],
        methods: ["evolutionary search", "zero-cost proxies", "surrogate models", "weight sharing"],
        measures: ["the regret after 100 evaluations", "the rank correlation", "the search cost"],
        benchmarks: &["table benchmarks", "rank correlation", "search cost"],
    },
    AboutDomain {
        domain: Domain::Synthesis,
        id: "synthesis",
        name: "Molecular Synthesis",
        description: "Designing molecules, and the ways to make them",
        keywords: ["synthesis", "drugs", "molecules", "pathways", "discovery"],
        subjects: ["kinase inhibitors", "short reaction paths", "fragment libraries", "polar molecules"],
        methods: [
            "retrosynthesis with templates",
            "graph generation",
            "docking with flexible side chains",
            "transfer learning",
        ],
        measures: ["the binding affinity error", "the share of valid molecules", "the number of steps"],
        benchmarks: &["binding affinity", "solubility", "LogP", "SMILES validity"],
    },
    AboutDomain {
        domain: Domain::Graph,
        id: "graph",
        name: "Graph Optimization",
        description: "Cliques, colourings, communities and partitions of graphs",
        keywords: ["graph", "networks", "algorithms", "optimization", "analysis"],
        subjects: [
            "sparse random graphs",
            "graphs with planted communities",
            "road networks",
            "dense graphs",
        ],
        methods: ["spectral partitioning", "greedy colouring", "local moves", "label propagation"],
        measures: ["the cut size", "the modularity", "the number of colours"],
        benchmarks: &["DIMACS", "GSet"],
    },
];

/// No domain has this name.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("\"{0}\" is not a domain: use quantum, materials, optimization, ml, nas, synthesis or graph")]
pub struct UnknownDomain(pub(crate) String);

impl Domain {
    /// What is known of it.
    pub fn about(self) -> &'static AboutDomain {
        &DOMAINS[self as usize]
    }

    /// The text that names it.
    pub fn as_str(self) -> &'static str {
        self.about().id
    }

    /// The science whose rules apply to its hypotheses.
    pub fn science(self) -> Science {
        match self {
            Self::Ml | Self::Nas => Science::MachineLearning,
            Self::Optimization | Self::Graph => Science::Optimization,
            Self::Quantum => Science::Physics,
            Self::Materials | Self::Synthesis => Science::Chemistry,
        }
    }
}

impl std::str::FromStr for Domain {
    type Err = UnknownDomain;

    fn from_str(text: &str) -> Result<Self, UnknownDomain> {
        let found = DOMAINS.iter().find(|about| about.id.eq_ignore_ascii_case(text.trim()));
        found.map(|about| about.domain).ok_or_else(|| UnknownDomain(text.chars().take(64).collect()))
    }
}

impl Serialize for Domain {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_str(self.as_str())
    }
}

impl<'de> Deserialize<'de> for Domain {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        String::deserialize(from)?.parse().map_err(serde::de::Error::custom)
    }
}

impl JsonSchema for Domain {
    fn schema_name() -> std::borrow::Cow<'static, str> {
        "Domain".into()
    }

    fn inline_schema() -> bool {
        true
    }

    fn json_schema(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
        // Not an enumeration: upper and lower case are the same, and its error says which there
        // are.
        schemars::json_schema!({ "type": "string", "description": "quantum, materials, optimization, ml, nas, synthesis or graph" })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_domain_stands_at_its_place_and_is_read_in_any_case() {
        for (place, about) in DOMAINS.iter().enumerate() {
            assert_eq!((about.domain as usize, about.id.to_uppercase().parse()), (place, Ok(about.domain)));
        }
        assert!("alchemy".parse::<Domain>().unwrap_err().to_string().contains("quantum, materials"));
    }
}
