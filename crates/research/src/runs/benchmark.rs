//! Benchmarks: the runs that a leaderboard lacks, each made once however many callers ask.

use jobs::{Deduplication, JobId};
use serde_json::json;
use store::{Command, Transaction, View};

use super::{RunRequest, Runs, retention, work};
use crate::actor::Actor;
use crate::domains::Domain;
use crate::error::ResearchError;
use crate::problems::names;
use crate::solvers::ALGORITHMS;

impl Runs {
    /// Requests what is missing for a complete leaderboard of a domain: each algorithm on each
    /// instance, with ten seeds and the same budget. Returns the jobs; what waits already is not
    /// queued again.
    ///
    /// # Errors
    /// If there is no queue, or it is full.
    pub async fn benchmark(&self, actor: &Actor, domain: Domain) -> Result<Vec<JobId>, ResearchError> {
        let (mut jobs, machine) = (Vec::new(), work::machine());
        self.note(actor, "benchmark.request", format!("domain:{}", domain.as_str()), json!({})).await?;
        for (instance, _) in names().filter(|(_, of)| *of == domain) {
            let kind = self.problem_of(&self.records.view(), instance)?;
            for algorithm in ALGORITHMS.iter().filter(|it| it.solves.contains(&kind)) {
                jobs.extend(self.request_missing(actor, algorithm.id, instance, &machine).await?);
            }
        }
        Ok(jobs)
    }

    /// Requests the missing seeds of an algorithm on an instance. Deduplication only covers jobs
    /// that have not finished, so the commit also checks that no runs were added meanwhile
    /// (optimistic concurrency).
    async fn request_missing(
        &self,
        actor: &Actor,
        algorithm: &'static str,
        instance: &'static str,
        machine: &str,
    ) -> Result<Option<JobId>, ResearchError> {
        let runs =
            move |view: &View| view.keys(retention::standard_index(algorithm, instance).as_bytes()).id();
        loop {
            let before = runs(&self.records.view());
            let Some((first, last)) = self.board().missing_seeds(algorithm, instance, machine) else {
                return Ok(None);
            };
            let id = format!("{algorithm} {instance} {first} {last}");
            let dedup = Deduplication { id, lifetime_ms: None, reject: false, release: true };
            let guard =
                Command::Transact(Transaction::new(move |view| (runs(view) == before).then(Vec::new)));
            let (algorithm, instance) = (algorithm.to_owned(), instance.to_owned());
            let request =
                RunRequest { algorithm, instance, seed: first, runs: last - first + 1, budget: None };
            match self.enqueue(actor, &self.checked(actor, request)?, Some((dedup, guard))).await {
                Err(_) if runs(&self.records.view()) != before => {}
                job => return job.map(Some),
            }
        }
    }
}
