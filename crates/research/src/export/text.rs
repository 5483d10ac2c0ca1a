//! Formats that are text.

use std::fmt::Write;

use serde_json::{Map, json};

use super::report::{Chart, Report, ReportTable, TableCell};

/// RFC 4180. Spreadsheets read cells that begin with these characters as formulas, so texts get a
/// quote before them.
const FORMULA: [char; 6] = ['=', '+', '-', '@', '\t', '\r'];

pub(super) fn csv(report: &Report) -> String {
    let tables = report.tables.iter().map(|table| {
        let mut lines = vec![line(table.columns.iter().map(String::as_str))];
        lines.extend(table.rows.iter().map(|row| {
            let cells: Vec<String> = row.iter().map(harmless).collect();
            line(cells.iter().map(String::as_str))
        }));
        lines.concat()
    });
    tables.collect::<Vec<_>>().join("\r\n")
}

fn harmless(cell: &TableCell) -> String {
    match cell {
        TableCell::Text(text) if text.starts_with(FORMULA) => format!("'{text}"),
        other => other.to_string(),
    }
}

fn line<'a>(cells: impl Iterator<Item = &'a str>) -> String {
    let quoted = cells.map(|cell| match cell.contains([',', '"', '\n', '\r']) {
        true => format!("\"{}\"", cell.replace('"', "\"\"")),
        false => cell.to_owned(),
    });
    quoted.collect::<Vec<_>>().join(",") + "\r\n"
}

/// One table is a list; several are members of an object.
pub(super) fn json(report: &Report) -> String {
    let value = match &report.tables[..] {
        [table] if report.paragraphs.is_empty() => table.to_json(),
        tables => {
            let mut all = Map::new();
            all.insert("title".to_owned(), report.title.as_str().into());
            all.insert("generated_at".to_owned(), json!(report.generated_at));
            all.insert("summary".to_owned(), report.paragraphs.join(" ").into());
            all.extend(tables.iter().map(|table| (table.name.to_lowercase(), table.to_json())));
            all.into()
        }
    };
    serde_json::to_string_pretty(&value).unwrap_or_default()
}

pub(super) fn markdown(report: &Report) -> String {
    let mut text = format!("# {}\n\n{}\n", report.title, report.generated_at);
    let escaped = |cell: &str| cell.replace('\\', "\\\\").replace('|', "\\|").replace(['\n', '\r'], " ");
    for paragraph in &report.paragraphs {
        let _ = write!(text, "\n{paragraph}\n");
    }
    for table in &report.tables {
        let _ = write!(text, "\n## {}\n\n| {} |\n", table.name, table.columns.join(" | "));
        let _ = writeln!(text, "|{}", "---|".repeat(table.columns.len()));
        for row in &table.rows {
            let cells: Vec<String> = row.iter().map(|cell| escaped(&cell.to_string())).collect();
            let _ = writeln!(text, "| {} |", cells.join(" | "));
        }
    }
    text
}

/// Columns as wide as their longest cell.
pub(super) fn plain(report: &Report) -> String {
    let mut text = format!("{}\n{}\n", report.title, report.generated_at);
    for paragraph in &report.paragraphs {
        let _ = write!(text, "\n{paragraph}\n");
    }
    for table in &report.tables {
        let _ = write!(text, "\n{}\n\n", table.name);
        let mut lines = vec![table.columns.clone()];
        lines.extend(table.rows.iter().map(|row| row.iter().map(ToString::to_string).collect::<Vec<_>>()));
        let width = |column: usize| lines.iter().map(|line| line[column].chars().count()).max().unwrap_or(0);
        let widths: Vec<usize> = (0..table.columns.len()).map(width).collect();
        for line in &lines {
            let cells = line.iter().zip(&widths).map(|(cell, width)| format!("{cell:<width$}"));
            let _ = writeln!(text, "{}", cells.collect::<Vec<_>>().join("  ").trim_end());
        }
    }
    text
}

fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}

const STYLE: &str = "body{font:15px/1.5 system-ui,sans-serif;max-width:60rem;margin:2rem auto;padding:0 1rem}\
    table{border-collapse:collapse;width:100%}th,td{text-align:left;padding:.3rem .6rem;border-bottom:1px solid #ccc}\
    td.number{text-align:right;font-variant-numeric:tabular-nums}";

/// One page without scripts or other files.
pub(super) fn html(report: &Report) -> String {
    let title = escape(&report.title);
    let mut page = format!(
        "<!doctype html>\n<html lang=\"en\"><head><meta charset=\"utf-8\"><title>{title}</title>\
         <meta name=\"viewport\" content=\"width=device-width\"><style>{STYLE}</style></head><body>\n\
         <h1>{title}</h1>\n<p><time>{}</time></p>\n",
        report.generated_at
    );
    for paragraph in &report.paragraphs {
        let _ = writeln!(page, "<p>{}</p>", escape(paragraph));
    }
    if let Some(chart) = report.chart.as_ref().filter(|chart| !chart.bars.is_empty()) {
        page += &svg(chart);
    }
    report.tables.iter().for_each(|table| page += &html_table(table));
    page + "</body></html>\n"
}

fn html_table(table: &ReportTable) -> String {
    let heads: String = table.columns.iter().map(|column| format!("<th>{}</th>", escape(column))).collect();
    let mut text =
        format!("<h2>{}</h2>\n<table><thead><tr>{heads}</tr></thead><tbody>\n", escape(&table.name));
    for row in &table.rows {
        text += "<tr>";
        for cell in row {
            let class = if matches!(cell, TableCell::Number(_)) { " class=\"number\"" } else { "" };
            let _ = write!(text, "<td{class}>{}</td>", escape(&cell.to_string()));
        }
        text += "</tr>\n";
    }
    text + "</tbody></table>\n"
}

/// Horizontal bars, each with its name and value.
fn svg(chart: &Chart) -> String {
    const STEP: usize = 26;
    let height = chart.bars.len() * STEP;
    let mut text = format!(
        "<figure><figcaption>{}</figcaption>\n<svg viewBox=\"0 0 800 {height}\" role=\"img\" aria-label=\"{0}\" \
         font-size=\"14\">\n",
        escape(&chart.title)
    );
    for (number, (name, value)) in chart.bars.iter().enumerate() {
        let (top, length) = (number * STEP, value.clamp(0.0, 100.0) * 5.0);
        let _ = writeln!(
            text,
            "<text x=\"220\" y=\"{}\" text-anchor=\"end\">{}</text><rect x=\"230\" y=\"{}\" width=\"{length:.0}\" \
             height=\"18\" fill=\"#2f6fb3\"/><text x=\"{:.0}\" y=\"{}\">{value}</text>",
            top + 16,
            escape(name),
            top + 3,
            236.0 + length,
            top + 16
        );
    }
    text + "</svg></figure>\n"
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::Time;

    fn report() -> Report {
        let mut table = ReportTable::new("Things", &["name", "value"]);
        table.rows = vec![
            vec!["=1+1".into(), 2.0.into()],
            vec!["a, \"b\"\n<i>|".into(), TableCell::Empty],
            vec!["-".into(), (-0.5).into()],
        ];
        Report { tables: vec![table], ..Report::new("A & B".into(), Time(0)) }
    }

    #[test]
    fn csv_has_no_formulas_and_quotes_what_it_must() {
        assert_eq!(csv(&report()), "name,value\r\n'=1+1,2\r\n\"a, \"\"b\"\"\n<i>|\",\r\n'-,-0.5\r\n");
    }

    #[test]
    fn other_formats_escape_what_would_be_markup() {
        let page = html(&report());
        assert!(page.contains("<h1>A &amp; B</h1>") && page.contains("&lt;i&gt;|") && !page.contains("<i>"));
        assert!(markdown(&report()).contains("| a, \"b\" <i>\\| |  |"));
        assert_eq!(json(&report()).lines().nth(3), Some("    \"value\": 2"));
        assert!(plain(&report()).contains("=1+1"));
    }

    #[test]
    fn rows_are_sorted_with_empty_cells_last() {
        let mut table = report().tables.remove(0);
        table.sort("value", false);
        assert_eq!(
            table.rows.iter().map(|row| row[1].clone()).collect::<Vec<_>>(),
            [2.0.into(), (-0.5).into(), TableCell::Empty]
        );
        table.sort("value", true);
        assert_eq!(table.rows[2][1], TableCell::Empty);
    }
}
