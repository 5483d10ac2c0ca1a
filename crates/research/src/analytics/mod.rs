//! Statistics of domains and of examinations. What was not measured is null, never 0.

mod compute;
mod figures;

use std::collections::BTreeMap;

use jiff::civil::Date;
use jiff::tz::TimeZone;

pub use figures::*;

use self::compute::{WEEK_MS, WEEKS, compared, mean, quality_of, slope, trend_day, weekly};
use crate::catalog::AlgorithmType;
use crate::domains::{DOMAINS, Domain};
use crate::error::ResearchError;
use crate::hypotheses::{Hypotheses, Validation};
use crate::id::{RecordId, Time};
use crate::records;
use crate::runs::{BoardEntry, Runs};
use store::View;

/// The score that hypotheses aim at.
const TARGET: f64 = 0.95;

/// The longest time that trends look back, in days.
pub const TREND_DAYS_MAX: u16 = 365;

/// The statistics of the workspace. Clones share their data.
#[derive(Clone, Debug)]
pub struct Analytics {
    pub(crate) hypotheses: Hypotheses,
    pub(crate) runs: Runs,
}

impl Analytics {
    /// Reads the examinations of a time span, in one pass over their keys.
    fn validations(&self, view: &View, from: u64, until: u64) -> Vec<Validation> {
        let prefix = records::all::<Validation>();
        let start = format!("{prefix}{}", RecordId::<Validation>::first_at(from).digits());
        let end = format!("{prefix}{}", RecordId::<Validation>::first_at(until).digits());
        let within = view.range_from(start.as_bytes()).take_while(|(key, _)| *key < end.as_bytes());
        within.filter_map(|(_, entry)| serde_json::from_slice(entry.value.as_bytes()).ok()).collect()
    }

    /// All domains.
    pub fn domains(&self) -> Vec<DomainSummary> {
        let (view, validations) = self.recent();
        DOMAINS.iter().map(|about| self.summary(&view, about.domain, &validations)).collect()
    }

    /// One domain.
    pub fn domain(&self, domain: Domain) -> DomainSummary {
        let (view, validations) = self.recent();
        self.summary(&view, domain, &validations)
    }

    fn summary(&self, view: &View, domain: Domain, validations: &[Validation]) -> DomainSummary {
        let about = domain.about();
        let board = self.runs.board();
        let entries = board.entries(Some(domain));
        let best = entries.iter().filter(|it| it.measured).filter_map(|it| it.quality).reduce(f64::max);
        let instances = crate::problems::names().filter(|(_, of)| *of == domain).count();
        DomainSummary {
            id: about.id.to_owned(),
            name: about.name.to_owned(),
            description: about.description.to_owned(),
            keywords: about.keywords.map(str::to_owned).to_vec(),
            algorithms: entries.len(),
            benchmarks: about.benchmarks.len() + instances,
            recent_hypotheses: self.hypotheses.count(view, domain),
            learning_curve: weekly(domain, validations, view.now_ms()),
            state_of_art: best.map(|quality| quality / 100.0),
            established_at: "2025-01-01".to_owned(),
        }
    }

    /// The measured algorithms of a domain, and how its hypotheses become better.
    pub fn statistics(&self, domain: Domain) -> DomainStatistics {
        let (view, validations) = self.recent();
        self.statistics_in(&view, &validations, domain)
    }

    /// The same of all domains, which reads the examinations once.
    pub fn all_statistics(&self) -> Vec<DomainStatistics> {
        let (view, validations) = self.recent();
        DOMAINS.iter().map(|about| self.statistics_in(&view, &validations, about.domain)).collect()
    }

    /// The examinations that learning curves are made of.
    fn recent(&self) -> (View, Vec<Validation>) {
        let view = self.hypotheses.records.view();
        let from = view.now_ms().saturating_sub(WEEKS as u64 * WEEK_MS);
        let validations = self.validations(&view, from, u64::MAX >> 16);
        (view, validations)
    }

    fn statistics_in(&self, view: &View, validations: &[Validation], domain: Domain) -> DomainStatistics {
        let board = self.runs.board();
        let measured: Vec<&BoardEntry> = board
            .entries(Some(domain))
            .into_iter()
            .filter(|it| it.measured && it.quality.is_some())
            .collect();
        let (quality, speedup) =
            (|| measured.iter().filter_map(|it| it.quality), || measured.iter().filter_map(|it| it.speedup));
        let count = |kind| measured.iter().filter(|it| it.r#type == kind).count();
        let kinds = [
            ("baseline", AlgorithmType::Baseline),
            ("novel", AlgorithmType::Novel),
            ("ensemble", AlgorithmType::Ensemble),
        ];
        let curve = weekly(domain, validations, view.now_ms());
        let summary = self.summary(view, domain, validations);
        DomainStatistics {
            algorithms_count: summary.algorithms,
            benchmarks_count: summary.benchmarks,
            hypotheses_count: summary.recent_hypotheses,
            state_of_art: summary.state_of_art,
            domain,
            total_algorithms: measured.len(),
            avg_quality: mean(quality()),
            min_quality: quality().reduce(f64::min),
            avg_speedup: mean(speedup()),
            max_speedup: speedup().reduce(f64::max),
            coverage: kinds.map(|(name, kind)| (name.to_owned(), count(kind))).into(),
            learning_progress: LearningProgress {
                weeks: (1..=WEEKS as u32).collect(),
                improvements: std::iter::once(None)
                    .chain(
                        curve
                            .windows(2)
                            .map(|pair| pair[1].zip(pair[0]).map(|(after, before)| after - before)),
                    )
                    .collect(),
                current: curve.last().copied().flatten(),
                target: TARGET,
            },
        }
    }

    /// The examinations of each of the last days.
    ///
    /// # Errors
    /// If there are no or too many days.
    pub fn trends(&self, days: u16) -> Result<Trends, ResearchError> {
        if !(1..=TREND_DAYS_MAX).contains(&days) {
            return Err(ResearchError::invalid("days", format!("must be from 1 to {TREND_DAYS_MAX}")));
        }
        let view = self.hypotheses.records.view();
        let day_of = |ms: u64| Time(ms).timestamp().to_zoned(TimeZone::UTC).date();
        let today = day_of(view.now_ms());
        let first = today.saturating_sub(jiff::Span::new().days(i64::from(days) - 1));
        let from = first.to_zoned(TimeZone::UTC).map_or(0, |start| start.timestamp().as_millisecond());
        let mut by_day: BTreeMap<Date, Vec<Validation>> = BTreeMap::new();
        for validation in self.validations(&view, u64::try_from(from).unwrap_or(0), u64::MAX >> 16) {
            by_day.entry(day_of(validation.at.0)).or_default().push(validation);
        }
        let days = first.series(jiff::Span::new().days(1)).take(usize::from(days));
        let days: Vec<TrendDay> =
            days.map(|day| trend_day(day, by_day.get(&day).map_or(&[], Vec::as_slice))).collect();
        Ok(Trends { slope: slope(&days), days })
    }

    /// The examinations of a month such as "2026-12"; the current one by default.
    ///
    /// # Errors
    /// If the text is no month.
    pub fn monthly(&self, month: Option<&str>) -> Result<MonthlyReport, ResearchError> {
        let view = self.hypotheses.records.view();
        let now = Time(view.now_ms()).timestamp().to_zoned(TimeZone::UTC).date().first_of_month();
        let wrong = || ResearchError::invalid("month", "must be a year and a month, such as 2026-12");
        let first = match month {
            Some(month) if month.len() == 7 => format!("{month}-01").parse::<Date>().map_err(|_| wrong())?,
            Some(_) => return Err(wrong()),
            None => now,
        };
        let ms = |date: Date| {
            date.to_zoned(TimeZone::UTC).map(|it| it.timestamp().as_millisecond()).map_err(|_| wrong())
        };
        let next = first.last_of_month().tomorrow().map_err(|_| wrong())?;
        let (from, until) = (u64::try_from(ms(first)?).unwrap_or(0), u64::try_from(ms(next)?).unwrap_or(0));
        let found = self.validations(&view, from, until);
        let mut hours = [0_usize; 24];
        for validation in &found {
            let hour = validation.at.timestamp().to_zoned(TimeZone::UTC).hour();
            hours[usize::try_from(hour).unwrap_or(0)] += 1;
        }
        // The earlier one of two equal hours.
        let peak = (0..24).rev().max_by_key(|hour| hours[*hour]).filter(|_| !found.is_empty());
        let (avg_quality, success_rate) = quality_of(&found);
        let month = first.strftime("%Y-%m").to_string();
        Ok(MonthlyReport {
            month,
            total_validations: found.len(),
            avg_quality,
            success_rate,
            peak_time: peak,
        })
    }

    /// Compares each pair of algorithms: in a domain, or in the first one where all of them were
    /// measured.
    ///
    /// # Errors
    /// If one does not exist there, or there are not from 2 to 20.
    pub fn compare(
        &self,
        ids: &[String],
        domain: Option<Domain>,
    ) -> Result<(Vec<BoardEntry>, Vec<Comparison>), ResearchError> {
        if !(2..=20).contains(&ids.len()) {
            return Err(ResearchError::invalid("ids", "must name from 2 to 20 algorithms"));
        }
        let board = self.runs.board();
        let measured = |of: &Domain| {
            let there = board.entries(Some(*of));
            ids.iter().all(|id| there.iter().any(|entry| entry.id == *id && entry.quality.is_some()))
        };
        let common = || DOMAINS.iter().map(|about| about.domain).find(measured);
        let all = board.entries(domain.or_else(common));
        let find = |id: &String| {
            let found = all.iter().find(|entry| entry.id == *id).map(|entry| (*entry).clone());
            found.ok_or_else(|| ResearchError::NotFound("algorithm", id.clone()))
        };
        let entries: Vec<BoardEntry> = ids.iter().map(find).collect::<Result<_, _>>()?;
        let pairs = entries
            .iter()
            .enumerate()
            .flat_map(|(at, first)| entries[at + 1..].iter().map(move |second| (first, second)));
        let comparisons = pairs.map(|(first, second)| compared(first, second)).collect();
        Ok((entries, comparisons))
    }

    /// The best measured algorithms of some domains that were not used yet.
    pub fn recommended(&self, domains: &[Domain], used: &[String]) -> Vec<BoardEntry> {
        let board = self.runs.board();
        let best = |domain: &Domain| {
            let fits = |it: &&BoardEntry| it.measured && it.quality.is_some() && !used.contains(&it.id);
            board.entries(Some(*domain)).into_iter().find(fits).cloned()
        };
        domains.iter().filter_map(best).collect()
    }

    /// Chooses measured algorithms of a domain by quality, speed and reliability, the best one
    /// first. Those below the least quality are left out.
    pub fn select(&self, domain: Domain, min_quality: f64) -> Vec<Selected> {
        let board = self.runs.board();
        let score = |entry: &BoardEntry| -> Option<f64> {
            let quality = entry.quality.filter(|quality| *quality >= min_quality)?;
            let fast = entry.speedup.unwrap_or(0.0).min(3.0) / 3.0;
            let reliable = entry.latest_score.map_or(0.0, |latest| (latest / quality.max(1.0)).min(1.0));
            // Memory is not measured, so its tenth is shared by the others.
            Some((0.4 * quality / 100.0 + 0.4 * fast + 0.1 * reliable) / 0.9)
        };
        let entries = board.entries(Some(domain)).into_iter().filter(|entry| entry.measured);
        let mut chosen: Vec<Selected> = entries
            .filter_map(|it| {
                Some(Selected { score: (score(it)? * 1_000.0).round() / 1_000.0, algorithm: it.clone() })
            })
            .collect();
        chosen.sort_by(|a, b| b.score.total_cmp(&a.score));
        chosen
    }
}

#[cfg(test)]
#[path = "mod_tests.rs"]
mod tests;
