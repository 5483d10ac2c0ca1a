//! `helios research`: the research workspace of a running server.

use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, bail};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use clap::{Args, Subcommand};
use serde::Serialize;
use serde_json::json;

use super::call_errors::has_code;
use super::server::ServerArgs;
use super::typed::{parse, print_json, wire_name};
use crate::api::{
    self, ExportFilters, ExportOptions, ExportParams, OneDomain, ResearchExamineParams,
    ResearchExportPartParams, ResearchExportStatusParams, ResearchGenerateParams, ResearchLeaderboardParams,
};
use protocol::ErrorCode;
use research::{Budget, Examination, ExportStatus, Leaderboard, NewInstance, NewStudy, RunRequest};

/// Works with the research workspace of a running server: hypotheses, measured algorithms, reports.
#[derive(Args, Debug)]
pub(super) struct ResearchArgs {
    #[command(subcommand)]
    command: Command,
    /// Prints the output as JSON.
    #[arg(long, global = true)]
    json: bool,
    #[command(flatten)]
    server: ServerArgs,
}

#[derive(Subcommand, Debug)]
enum Command {
    /// Proposes hypotheses for a topic, from templates and the words of a domain.
    Generate {
        /// What they are for.
        topic: String,
        /// quantum, materials, optimization, ml, nas, synthesis or graph.
        #[arg(long, default_value = "ml", env = "HELIOS_DEFAULT_DOMAIN")]
        domain: String,
        /// How many.
        #[arg(long, default_value_t = 5, env = "HELIOS_NUM_HYPOTHESES")]
        num: usize,
    },
    /// States a hypothesis and examines it: tries to refute it, and says what would answer each
    /// finding. It is kept, and everybody who may read research can see it. The exit code is 1 if
    /// it is refuted.
    Validate {
        /// The claim.
        text: String,
        /// quantum, materials, optimization, ml, nas, synthesis or graph.
        #[arg(long, default_value = "ml", env = "HELIOS_DEFAULT_DOMAIN")]
        domain: String,
        /// From 1 to 5: how many strategies are used.
        #[arg(long, default_value_t = 5)]
        depth: u8,
    },
    /// Begins a study: hypotheses for a topic, their examination, experiments and a report.
    Study {
        /// What it is about.
        topic: String,
        /// quantum, materials, optimization, ml, nas, synthesis or graph.
        #[arg(long, default_value = "ml", env = "HELIOS_DEFAULT_DOMAIN")]
        domain: String,
        /// How many hypotheses.
        #[arg(long, default_value_t = 5, env = "HELIOS_NUM_HYPOTHESES")]
        num: usize,
        /// Gives it a universe: each hypothesis is a branch, and those that an experiment supports
        /// are merged.
        #[arg(long)]
        universe: bool,
    },
    /// Runs an algorithm on an instance. The server measures the result itself.
    Run {
        /// The id of the algorithm, such as memetic.
        algorithm: String,
        /// The name of the instance, such as tsp-grid-100; or a file of QAPLIB, TSPLIB or DIMACS.
        instance: String,
        /// What a file asks: qap, tsp, clique, coloring, communities, partition or ranking.
        #[arg(long)]
        problem: Option<String>,
        /// How many seeds.
        #[arg(long, default_value_t = 1)]
        runs: u64,
        /// Milliseconds of each run.
        #[arg(long, value_name = "MILLISECONDS")]
        time: Option<u64>,
    },
    /// Runs what is missing for a complete leaderboard of a domain.
    Benchmark {
        /// optimization, graph, nas or ml.
        domain: String,
    },
    /// Prints the domains (also with "list"), or one of them (also with "info").
    Domain {
        /// Its id.
        #[arg(value_name = "DOMAIN")]
        words: Vec<String>,
    },
    /// Prints the leaderboard: algorithms that were measured, the best one first.
    Leaderboard {
        /// Only a domain.
        #[arg(long)]
        domain: Option<String>,
    },
    /// Writes a file with algorithms, the leaderboard, a report or hypotheses.
    Export {
        /// algorithms, leaderboard, report or hypotheses.
        kind: String,
        /// Where to write it. Its ending is the format: csv, json, xlsx, pdf, html, md or txt. A
        /// plugin can have others.
        file: PathBuf,
        /// Only a domain.
        #[arg(long)]
        domain: Option<String>,
    },
}

pub(super) fn run(ResearchArgs { command, json, server }: ResearchArgs) -> anyhow::Result<ExitCode> {
    match command {
        Command::Generate { topic, domain, num } => {
            let params = ResearchGenerateParams { topic, domain, num: Some(num), seed: None };
            let answer = server.call(api::RESEARCH_GENERATE.with(&params))?;
            print(json, &answer, answer.proposals.iter().map(|proposal| &proposal.text))
        }
        Command::Validate { text, domain, depth } => {
            let params = ResearchExamineParams { text, domain, depth: Some(depth), ..Default::default() };
            let hypothesis = server.call(api::RESEARCH_EXAMINE.with(&params))?;
            let result = hypothesis.validation_result.as_ref();
            print(json, &hypothesis, result.map(examination_lines).unwrap_or_default())?;
            Ok(if result.is_some_and(|result| result.refuted) {
                ExitCode::FAILURE
            } else {
                ExitCode::SUCCESS
            })
        }
        Command::Study { topic, domain, num, universe } => {
            let params = NewStudy { topic, domain, num_hypotheses: num, universe, strategies: None };
            let study = server.call(api::RESEARCH_START_STUDY.with(&params))?;
            print(json, &study, [study.id])
        }
        Command::Run { algorithm, instance, problem, runs, time } => {
            let instance = instance_name(&server, &instance, problem.as_deref())?;
            let budget = time.map(|time_ms| Budget { time_ms, evaluations: 0 });
            let answer = server.call(api::RESEARCH_RUN.with(&RunRequest {
                algorithm,
                instance,
                seed: 1,
                runs,
                budget,
            }))?;
            print(json, &answer, [&answer.job])
        }
        Command::Benchmark { domain } => {
            let answer = server.call(api::RESEARCH_BENCHMARK.with(&OneDomain { domain }))?;
            print(json, &answer, &answer.jobs)
        }
        Command::Domain { words } => domains(&server, json, &words),
        Command::Leaderboard { domain } => {
            let params =
                ResearchLeaderboardParams { domain, limit: Some(100), samples: false, ..Default::default() };
            let board = server.call(api::RESEARCH_LEADERBOARD.with(&params))?;
            print(json, &board, leaderboard_lines(&board))
        }
        Command::Export { kind, file, domain } => export(&server, &kind, &file, domain),
    }
}

/// Prints an answer as JSON, or as these lines.
fn print(
    json: bool,
    answer: &impl Serialize,
    lines: impl IntoIterator<Item: Display>,
) -> anyhow::Result<ExitCode> {
    if json {
        print_json(answer)?;
        return Ok(ExitCode::SUCCESS);
    }
    for line in lines {
        out!("{line}");
    }
    Ok(ExitCode::SUCCESS)
}

fn domains(server: &ServerArgs, json: bool, words: &[String]) -> anyhow::Result<ExitCode> {
    match words.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        [] | ["list"] => {
            let all = server.call(api::RESEARCH_DOMAINS.without_params())?;
            print(
                json,
                &all,
                all.domains.iter().map(|domain| format!("{:<13} {}", domain.id, domain.description)),
            )
        }
        [domain] | ["info", domain] => {
            server.print(api::RESEARCH_DOMAIN.with(&OneDomain { domain: domain.to_owned() }))
        }
        _ => bail!("write: domain, domain list, or domain info NAME"),
    }
}

/// The name of an instance. A file is added to the server first.
fn instance_name(server: &ServerArgs, instance: &str, problem: Option<&str>) -> anyhow::Result<String> {
    let path = PathBuf::from(instance);
    let Some(problem) = problem else {
        if path.is_file() {
            bail!("say what the file asks, such as --problem qap");
        }
        return Ok(instance.to_owned());
    };
    let text = std::fs::read_to_string(&path).with_context(|| format!("{instance} cannot be read"))?;
    let name = path.file_stem().and_then(|name| name.to_str()).unwrap_or("instance").to_owned();
    let new = NewInstance { name: name.clone(), problem: parse("problem", problem)?, text, best_known: None };
    server.call(api::RESEARCH_ADD_INSTANCE.with(&new).untyped())?;
    Ok(name)
}

/// How often the server is asked whether a file is written.
const POLL: std::time::Duration = std::time::Duration::from_millis(100);

fn export(server: &ServerArgs, kind: &str, file: &Path, domain: Option<String>) -> anyhow::Result<ExitCode> {
    let ending = file.extension().and_then(|ending| ending.to_str()).unwrap_or_default();
    let params = ExportParams {
        kind: parse("kind of export", kind)?,
        format: parse("file ending", ending)?,
        include: Vec::new(),
        filters: ExportFilters { domain, ..Default::default() },
        options: ExportOptions { include_charts: true, ..Default::default() },
    };
    let bytes = match server.call(api::RESEARCH_EXPORT.with(&params)) {
        Ok(file) => STANDARD.decode(file.base64)?,
        Err(error) if has_code(&error, ErrorCode::ResponseTooLarge) => export_in_parts(server, &params)?,
        Err(error) => return Err(error),
    };
    store::disk::replace_file(file, &bytes)
        .with_context(|| format!("{} cannot be written", file.display()))?;
    out!("{} ({} bytes)", file.display(), bytes.len());
    Ok(ExitCode::SUCCESS)
}

/// Exports a file that is larger than a message.
#[expect(clippy::disallowed_methods, reason = "the command has nothing else to do")]
fn export_in_parts(server: &ServerArgs, params: &ExportParams) -> anyhow::Result<Vec<u8>> {
    let mut file = server.call(api::RESEARCH_START_EXPORT.with(params))?.file;
    while file.status == ExportStatus::Pending {
        std::thread::sleep(POLL);
        file = server
            .call(
                api::RESEARCH_EXPORT_STATUS.with(&ResearchExportStatusParams { id: file.id, key: file.key }),
            )?
            .file;
    }
    if let Some(error) = file.error {
        bail!("{error}");
    }
    let mut bytes = Vec::new();
    for part in 0..file.parts {
        let params = ResearchExportPartParams { id: file.id, key: file.key.clone(), part };
        bytes.extend(STANDARD.decode(server.call(api::RESEARCH_EXPORT_PART.with(&params))?.base64)?);
    }
    Ok(bytes)
}

fn leaderboard_lines(board: &Leaderboard) -> Vec<String> {
    let row = |[rank, name, domain, quality, speedup, runs]: [&str; 6]| {
        format!("{rank:>4}  {name:<28} {domain:<13} {quality:>8} {speedup:>8} {runs:>6}")
    };
    let mut lines = vec![row(["RANK", "ALGORITHM", "DOMAIN", "QUALITY", "SPEEDUP", "RUNS"])];
    for entry in &board.entries {
        let numbers = [json!(entry.rank), json!(entry.quality), json!(entry.speedup), json!(entry.tests)];
        let [rank, quality, speedup, runs] =
            numbers.map(|it| if it.is_null() { "-".to_owned() } else { it.to_string() });
        lines.push(row([&rank, &entry.name, entry.domain.as_str(), &quality, &speedup, &runs]));
    }
    lines
}

fn examination_lines(result: &Examination) -> Vec<String> {
    let refuted = if result.refuted { "refuted" } else { "not refuted" };
    let verdict = wire_name(result.verdict).replace('_', " ");
    let mut lines = vec![format!("{refuted}: {:?} of 100, {verdict}", result.overall_score)];
    for finding in result.strategies.iter().flat_map(|strategy| &strategy.findings) {
        let quotes: Vec<String> = finding.quotes.iter().map(|quote| format!("\"{quote}\"")).collect();
        let quotes = if quotes.is_empty() { String::new() } else { format!(" ({})", quotes.join(", ")) };
        lines.push(format!("- {}{quotes}\n  {}", finding.problem, finding.remedy));
    }
    if let Some(answers) = result.interrogation_results.as_ref().filter(|it| !it.missing.is_empty()) {
        lines.push(format!("Without evidence so far: {}", answers.missing.join(", ")));
    }
    lines
}
