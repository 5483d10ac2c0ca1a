//! A plugin that uses each permission once. Build it, and put the module beside its manifest:
//!
//! ```sh
//! rustup target add wasm32-unknown-unknown
//! cargo build --release --target wasm32-unknown-unknown
//! mkdir -p plugins/lab && cp plugin.json plugins/lab
//! cp target/wasm32-unknown-unknown/release/lab.wasm plugins/lab/plugin.wasm
//! ```

use extism_pdk::{config, info, plugin_fn, var, FnResult, Json};
use serde_json::{json, Value};

/// Decides about a command: `{command, writes, keys: [{key, value?, ttlMs?}], session, user}`. An
/// empty object allows it.
#[plugin_fn]
pub fn before_command(Json(command): Json<Value>) -> FnResult<Json<Value>> {
    let least: usize = config::get("digits")?.and_then(|text| text.parse().ok()).unwrap_or(13);
    let values = command["keys"].as_array().into_iter().flatten().filter_map(|key| key["value"].as_str());
    for value in values {
        if is_card_number(value, least) {
            return Ok(Json(json!({ "refuse": "card numbers are not stored here" })));
        }
    }
    Ok(Json(json!({})))
}

/// Whether a text has so many digits with the check digit of card numbers (Luhn).
fn is_card_number(text: &str, least: usize) -> bool {
    let digits: Vec<u32> = text.chars().filter_map(|letter| letter.to_digit(10)).collect();
    let doubled = |(place, digit): (usize, &u32)| match place % 2 {
        0 => *digit,
        _ => digit * 2 / 10 + digit * 2 % 10,
    };
    let sum: u32 = digits.iter().rev().enumerate().map(doubled).sum();
    (least..=19).contains(&digits.len()) && sum % 10 == 0
}

/// Learns of an event: `{type, source, timestamp, data}`.
#[plugin_fn]
pub fn on_event(Json(event): Json<Value>) -> FnResult<()> {
    let runs = var::get::<String>("runs")?.and_then(|text| text.parse::<u64>().ok()).unwrap_or(0) + 1;
    var::set("runs", runs.to_string())?;
    info!("{} of {}: {runs} runs so far", event["type"], event["source"]);
    Ok(())
}

/// Examines a hypothesis: `{text, context, evidence, assumptions, predictions, domain}`. Returns
/// what is wrong.
#[plugin_fn]
pub fn validate(Json(hypothesis): Json<Value>) -> FnResult<Json<Value>> {
    let text = hypothesis["text"].as_str().unwrap_or_default();
    if text.contains("faster") && !text.contains("than") {
        return Ok(Json(json!([{
            "problem": "It says \"faster\" and not than what", "quotes": ["faster"],
            "remedy": "Name the baseline, and measure both on the same machine",
        }])));
    }
    Ok(Json(json!([])))
}

/// Writes a report in one of the formats of the manifest: `{format, report}`. A report is a list of
/// rows, or an object with several.
#[plugin_fn]
pub fn export(Json(request): Json<Value>) -> FnResult<String> {
    let rows = request["report"].as_array().cloned().unwrap_or_default();
    let cells = |row: &Value| {
        let cells = row.as_object().into_iter().flat_map(|row| row.values());
        cells.map(|cell| cell.as_str().map_or_else(|| cell.to_string(), str::to_owned)).collect::<Vec<_>>().join(" & ")
    };
    let rows: Vec<String> = rows.iter().map(cells).collect();
    Ok(format!("\\begin{{tabular}}{{llllll}}\n{} \\\\\n\\end{{tabular}}\n", rows.join(" \\\\\n")))
}
