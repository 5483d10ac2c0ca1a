//! Reads the files of public libraries: QAPLIB, TSPLIB, DIMACS graphs and Matrix Market.

use super::{Graph, Instance, Problem, ProblemKind, Qap, Tsp};
use crate::Domain;

/// Why a file cannot be read.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum FormatError {
    /// A line has something else than expected.
    #[error("line {line}: {problem}")]
    Line {
        /// Its number, from 1.
        line: usize,
        /// What is wrong.
        problem: String,
    },
    /// The file as a whole is wrong.
    #[error("{0}")]
    File(String),
}

/// The largest instances: a matrix of this side has 4 million numbers.
const MATRIX_SIDE_MAX: usize = 2_000;
const VERTICES_MAX: usize = 200_000;

/// The largest flow and distance of QAPLIB files.
const QAP_MAX: i32 = 1_000_000;

/// The largest coordinate of TSPLIB files: each distance must fit 32 bits.
const COORDINATE_MAX: f64 = 5e8;

/// The importance of so many vertices is asked for.
const RANKED: usize = 10;

fn file(text: impl Into<String>) -> FormatError {
    FormatError::File(text.into())
}

/// Reads an instance for one kind of problem. The format follows from it: QAPLIB for `qap`, TSPLIB
/// for `tsp`, and for graphs DIMACS or Matrix Market.
///
/// # Errors
/// If the text has another format, or is too large.
pub fn read_instance(name: &str, kind: ProblemKind, text: &str) -> Result<Instance, FormatError> {
    let (domain, problem) = match kind {
        ProblemKind::Qap => (Domain::Optimization, Problem::Qap(qaplib(text)?)),
        ProblemKind::Tsp => (Domain::Optimization, Problem::Tsp(tsplib(text)?)),
        ProblemKind::Clique => (Domain::Graph, Problem::Clique(graph(text)?)),
        ProblemKind::Coloring => (Domain::Graph, Problem::Coloring(graph(text)?)),
        ProblemKind::Communities => (Domain::Graph, Problem::Communities(graph(text)?)),
        ProblemKind::Partition => (Domain::Graph, Problem::Partition(graph(text)?)),
        ProblemKind::Ranking => {
            let (len, edges) = edges(text)?;
            let graph =
                if has_direction(text) { Graph::directed(len, edges) } else { Graph::undirected(len, edges) };
            let count = RANKED.min(graph.len());
            (Domain::Graph, Problem::Ranking(graph, count))
        }
        ProblemKind::Table => return Err(file("tables have no file format: use a generated one")),
    };
    Ok(Instance { name: name.to_owned(), domain, best_known: None, problem })
}

/// Whether the edges of a file have a direction: the entries of a matrix unless it is symmetric,
/// and the arcs of DIMACS.
fn has_direction(text: &str) -> bool {
    match text.lines().next().filter(|first| first.starts_with("%%MatrixMarket")) {
        Some(header) => !header.to_lowercase().contains("symmetric"),
        None => text.lines().any(|line| line.starts_with("a ")),
    }
}

/// All numbers of a text, which begins after so many lines of its file.
fn numbers(text: &str, lines_before: usize) -> impl Iterator<Item = Result<i32, FormatError>> {
    let words =
        text.lines().enumerate().flat_map(|(line, text)| text.split_whitespace().map(move |it| (line, it)));
    words.map(move |(line, word)| {
        let problem = format!("\"{}\" is not a whole number", word.chars().take(32).collect::<String>());
        word.parse().map_err(|_| FormatError::Line { line: lines_before + line + 1, problem })
    })
}

/// A size from a file, within bounds.
fn checked_size(size: usize, limit: usize) -> Result<usize, FormatError> {
    match size {
        2.. if size <= limit => Ok(size),
        _ => Err(file(format!("its size is {size}; from 2 to {limit} can be solved here"))),
    }
}

/// The size, then two matrices. Which one has the flows makes no difference to the optimum.
fn qaplib(text: &str) -> Result<Qap, FormatError> {
    let mut numbers = numbers(text, 0);
    let size = numbers.next().ok_or_else(|| file("the file is empty"))??;
    let len = checked_size(usize::try_from(size).unwrap_or(0), MATRIX_SIDE_MAX)?;
    let mut matrix = || -> Result<Vec<i32>, FormatError> {
        let read: Vec<i32> = numbers.by_ref().take(len * len).collect::<Result<_, _>>()?;
        if read.len() != len * len {
            return Err(file(format!("two matrices of {len} by {len} numbers are expected")));
        }
        // A cost is a sum of products of these: it must fit 64 bits.
        match read.iter().all(|number| (-QAP_MAX..=QAP_MAX).contains(number)) {
            true => Ok(read),
            false => Err(file(format!("flows and distances must be from -{QAP_MAX} to {QAP_MAX}"))),
        }
    };
    let (flows, distances) = (matrix()?, matrix()?);
    // Another number after the size, such as the optimum, would shift both matrices.
    if numbers.next().is_some_and(|surplus| surplus.is_ok()) {
        return Err(file(format!("it has more numbers than its size and two matrices of {len} by {len}")));
    }
    Ok(Qap::new(len, flows, distances))
}

/// TSPLIB with coordinates or a symmetric matrix.
fn tsplib(text: &str) -> Result<Tsp, FormatError> {
    let header = |name: &str| {
        let mut lines = text.lines().filter_map(|line| line.split_once(':'));
        lines.find(|(key, _)| key.trim() == name).map(|(_, value)| value.trim().to_owned())
    };
    let size = header("DIMENSION").and_then(|size| size.parse().ok());
    let len = checked_size(size.ok_or_else(|| file("DIMENSION is missing"))?, MATRIX_SIDE_MAX)?;
    let after = |name: &str| {
        let start = text.find(name).ok_or_else(|| file(format!("{name} is missing")))? + name.len();
        // It ends where another begins, or with "EOF".
        let end = text[start..].find("\n").and_then(|line| {
            let first_letter = text[start + line..].split_inclusive('\n').scan(start + line, |at, line| {
                *at += line.len();
                Some((*at - line.len(), line.trim_start().starts_with(|it: char| it.is_ascii_alphabetic())))
            });
            first_letter.into_iter().find(|(_, is_name)| *is_name).map(|(at, _)| at)
        });
        let lines_before = text[..start].matches('\n').count();
        Ok::<_, FormatError>((&text[start..end.unwrap_or(text.len())], lines_before))
    };
    let kind = header("EDGE_WEIGHT_TYPE").unwrap_or_default();
    let distances = match kind.as_str() {
        "EUC_2D" | "CEIL_2D" | "GEO" | "ATT" => {
            let (body, _) = after("NODE_COORD_SECTION")?;
            let place = |line: &str| -> Option<(f64, f64)> {
                let mut parts = line.split_whitespace().skip(1).map(|it| it.parse().ok());
                Some((parts.next()??, parts.next()??))
            };
            let places: Vec<(f64, f64)> = body.lines().filter_map(place).collect();
            if places.len() != len {
                return Err(file(format!("{len} coordinates are expected, not {}", places.len())));
            }
            if !places.iter().all(|(x, y)| x.abs() <= COORDINATE_MAX && y.abs() <= COORDINATE_MAX) {
                return Err(file(format!("coordinates must be from -{COORDINATE_MAX} to {COORDINATE_MAX}")));
            }
            let between =
                |(one, other)| if one == other { 0 } else { distance(&kind, places[one], places[other]) };
            (0..len * len).map(|at| between((at / len, at % len))).collect()
        }
        "EXPLICIT" => {
            let format = header("EDGE_WEIGHT_FORMAT").unwrap_or_default();
            let (body, lines_before) = after("EDGE_WEIGHT_SECTION")?;
            let read: Vec<i32> = numbers(body, lines_before).take(len * len + 1).collect::<Result<_, _>>()?;
            let matrix = whole(&format, len, &read);
            let is_symmetric =
                |it: &Vec<i32>| (0..len * len).all(|at| it[at] == it[at % len * len + at / len]);
            matrix.filter(is_symmetric).ok_or_else(|| {
                file(format!(
                    "a symmetric matrix of {len} by {len} numbers in the format {format} is expected"
                ))
            })?
        }
        _ => return Err(file("EDGE_WEIGHT_TYPE must be EUC_2D, CEIL_2D, GEO, ATT or EXPLICIT")),
    };
    Ok(Tsp::new(len, distances))
}

/// With more digits, some distances would be others than those of the published optima.
#[expect(clippy::approx_constant, reason = "TSPLIB defines it so")]
const TSPLIB_PI: f64 = 3.141_592;

/// The distance of two places, as TSPLIB defines it for each type.
fn distance(kind: &str, one: (f64, f64), other: (f64, f64)) -> i32 {
    let straight = (one.0 - other.0).hypot(one.1 - other.1);
    match kind {
        "CEIL_2D" => straight.ceil() as i32,
        "ATT" => (straight / 10_f64.sqrt()).ceil() as i32,
        "GEO" => {
            // Degrees and minutes: 23.30 is 23° 30'.
            let radians = |it: f64| TSPLIB_PI * (it.trunc() + 5.0 * it.fract() / 3.0) / 180.0;
            let ((latitude, longitude), (other_latitude, other_longitude)) =
                ((radians(one.0), radians(one.1)), (radians(other.0), radians(other.1)));
            let east = (longitude - other_longitude).cos();
            let (apart, sum) = ((latitude - other_latitude).cos(), (latitude + other_latitude).cos());
            let angle = (0.5 * ((1.0 + east) * apart - (1.0 - east) * sum)).acos();
            (6_378.388 * angle + 1.0) as i32
        }
        _ => straight.round() as i32,
    }
}

/// Expands a matrix of this format. `None` if the count of numbers is wrong, or the format unknown.
fn whole(format: &str, len: usize, read: &[i32]) -> Option<Vec<i32>> {
    // Which columns of a row are written.
    let columns = |row: usize| match format {
        "FULL_MATRIX" => Some(0..len),
        "UPPER_ROW" => Some(row + 1..len),
        "UPPER_DIAG_ROW" => Some(row..len),
        "LOWER_ROW" => Some(0..row),
        "LOWER_DIAG_ROW" => Some(0..row + 1),
        _ => None,
    };
    let (mut matrix, mut read) = (vec![0; len * len], read.iter());
    for row in 0..len {
        for column in columns(row)? {
            let number = *read.next()?;
            matrix[row * len + column] = number;
            if format != "FULL_MATRIX" {
                matrix[column * len + row] = number;
            }
        }
    }
    read.next().is_none().then_some(matrix)
}

/// An undirected graph: `p edge N M` and `e A B`, or Matrix Market coordinates.
fn graph(text: &str) -> Result<Graph, FormatError> {
    let (len, edges) = edges(text)?;
    Ok(Graph::undirected(len, edges))
}

/// The number of vertices, and the edges.
fn edges(text: &str) -> Result<(usize, Vec<(u32, u32)>), FormatError> {
    let is_matrix = text.starts_with("%%MatrixMarket");
    let (mut size, mut declared, mut edges) = (None, 0, Vec::new());
    for (number, line) in text.lines().enumerate() {
        let wrong = |problem: &str| FormatError::Line { line: number + 1, problem: problem.to_owned() };
        let mut words = line.split_whitespace();
        let kind = match (is_matrix, line.chars().next()) {
            (_, None | Some('%')) | (false, Some('c')) => continue,
            (true, _) => {
                if size.is_none() {
                    "p"
                } else {
                    "e"
                }
            }
            (false, _) => words.next().unwrap_or_default(),
        };
        if kind == "p" && !is_matrix {
            // The word "edge" or "col".
            words.next();
        }
        let mut next = || words.next().and_then(|it| it.parse::<usize>().ok());
        match (kind, next(), next(), size) {
            ("p", Some(len), Some(second), None) => {
                size = Some(checked_size(len, VERTICES_MAX)?);
                // Matrix Market has rows, columns and entries.
                declared = if is_matrix { next().unwrap_or(0) } else { second };
            }
            ("e" | "a", Some(from), Some(to), Some(len)) => {
                if !(1..=len).contains(&from) || !(1..=len).contains(&to) {
                    return Err(wrong("it names a vertex that does not exist"));
                }
                edges.push((from as u32 - 1, to as u32 - 1));
            }
            ("e" | "a", .., None) => return Err(wrong("an edge stands before the size")),
            ("p" | "e" | "a", ..) => return Err(wrong("two numbers are expected")),
            _ => return Err(wrong("it begins with none of c, p and e")),
        }
    }
    let len = size.ok_or_else(|| file("there is no line with the size: \"p edge VERTICES EDGES\""))?;
    // Some DIMACS files count each edge in both directions, but list it once.
    if edges.len() < declared && (is_matrix || has_direction(text) || 2 * edges.len() != declared) {
        return Err(file(format!("it declares {declared} edges, but has {}: is it cut off?", edges.len())));
    }
    Ok((len, edges))
}

#[cfg(test)]
#[path = "formats_tests.rs"]
mod tests;
