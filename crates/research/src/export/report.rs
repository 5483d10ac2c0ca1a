//! What is exported, whatever the format.

use serde_json::{Map, Value as Json, json};

use crate::id::Time;

/// A report: a title, sentences, tables and a chart.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct Report {
    /// Its title.
    pub(super) title: String,
    /// When it was made.
    pub(super) generated_at: Time,
    /// What it says.
    pub(super) paragraphs: Vec<String>,
    /// Its tables.
    pub(super) tables: Vec<ReportTable>,
    /// Its chart.
    pub(super) chart: Option<Chart>,
}

/// A table of a report.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct ReportTable {
    /// Its name.
    pub(super) name: String,
    /// The names of its columns.
    pub(super) columns: Vec<String>,
    /// Its rows, each with as many cells as there are columns.
    pub(super) rows: Vec<Vec<TableCell>>,
    /// How many rows were measured, if that is a question. They come first, however the table is
    /// sorted.
    pub(super) measured: Option<usize>,
}

/// A cell of a table.
#[derive(Clone, PartialEq, Debug)]
pub(super) enum TableCell {
    /// A text.
    Text(String),
    /// A number.
    Number(f64),
    /// Nothing is known.
    Empty,
}

/// Bars from 0 to 100.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct Chart {
    /// What it shows.
    pub(super) title: String,
    /// The name and the length of each bar.
    pub(super) bars: Vec<(String, f64)>,
}

impl Report {
    pub(super) fn new(title: String, generated_at: Time) -> Self {
        Self { title, generated_at, paragraphs: Vec::new(), tables: Vec::new(), chart: None }
    }
}

impl ReportTable {
    pub(super) fn new(name: &str, columns: &[&str]) -> Self {
        let columns = columns.iter().map(|column| (*column).to_owned()).collect();
        Self { name: name.to_owned(), columns, rows: Vec::new(), measured: None }
    }

    /// Sorts by a column, if there is one of this name. Empty cells come last.
    pub(super) fn sort(&mut self, column: &str, ascending: bool) {
        let Some(at) = self.columns.iter().position(|name| name == column) else { return };
        let order = |a: &Vec<TableCell>, b: &Vec<TableCell>| match (&a[at], &b[at]) {
            (TableCell::Empty, TableCell::Empty) => std::cmp::Ordering::Equal,
            (TableCell::Empty, _) => std::cmp::Ordering::Greater,
            (_, TableCell::Empty) => std::cmp::Ordering::Less,
            (a, b) => {
                let order = match (a, b) {
                    (TableCell::Number(a), TableCell::Number(b)) => a.total_cmp(b),
                    (a, b) => a.to_string().to_lowercase().cmp(&b.to_string().to_lowercase()),
                };
                if ascending { order } else { order.reverse() }
            }
        };
        let count = self.measured.unwrap_or(self.rows.len());
        let (measured, samples) = self.rows.split_at_mut(count);
        measured.sort_by(order);
        samples.sort_by(order);
    }

    /// The rows as objects.
    pub(super) fn to_json(&self) -> Json {
        let cell = |cell: &TableCell| match cell {
            TableCell::Text(text) => text.as_str().into(),
            TableCell::Number(number) if number.fract() == 0.0 && number.abs() < 1e15 => {
                json!(*number as i64)
            }
            TableCell::Number(number) => json!(number),
            TableCell::Empty => Json::Null,
        };
        let row = |(at, row): (usize, &Vec<TableCell>)| -> Json {
            let mut members: Map<_, _> = self.columns.iter().cloned().zip(row.iter().map(cell)).collect();
            if let Some(measured) = self.measured {
                members.insert("measured".to_owned(), (at < measured).into());
            }
            members.into()
        };
        self.rows.iter().enumerate().map(row).collect()
    }
}

impl std::fmt::Display for TableCell {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Text(text) => f.write_str(text),
            Self::Number(number) => number.fmt(f),
            Self::Empty => Ok(()),
        }
    }
}

impl From<&str> for TableCell {
    fn from(text: &str) -> Self {
        Self::Text(text.to_owned())
    }
}

impl From<String> for TableCell {
    fn from(text: String) -> Self {
        Self::Text(text)
    }
}

impl From<f64> for TableCell {
    fn from(number: f64) -> Self {
        Self::Number(number)
    }
}

impl From<Option<f64>> for TableCell {
    fn from(number: Option<f64>) -> Self {
        number.map_or(Self::Empty, Self::Number)
    }
}
