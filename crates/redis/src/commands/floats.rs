//! INCRBYFLOAT. Decimal fractions are added exactly: 0.1 + 0.2 is 0.3.

use super::super::request::Args;
use super::{PlannedWork, update};
use store::{Command, Condition, Expiry, Value, ValueKind};

/// Digits after the decimal point, as in Redis.
const DECIMALS: usize = 17;

/// The longest number.
const TEXT_MAX: usize = 5 * 1024;

pub(super) fn incrbyfloat(args: Args<'_>, _: u64) -> Result<PlannedWork, String> {
    parse(args.get(2))?;
    Ok(update(args, |view, args, to| {
        let key = args.get(1);
        let value = view.value(key);
        let sum = match add(value.map_or(b"0", Value::as_bytes), args.get(2)) {
            Ok(sum) => sum,
            Err(text) => {
                to.error(text);
                return Vec::new();
            }
        };
        to.bulk(sum.as_bytes());
        let value = match value.map(Value::kind) {
            Some(ValueKind::Json) => Value::json(sum.into_bytes()),
            _ => Value::bytes(sum.into_bytes()),
        };
        vec![Command::Set { key: key.into(), value, condition: Condition::Always, expiry: Expiry::Keep }]
    }))
}

fn parse(text: &[u8]) -> Result<f64, &'static str> {
    let text =
        Some(text).filter(|text| text.len() <= TEXT_MAX).and_then(|text| std::str::from_utf8(text).ok());
    let number = text.and_then(|text| text.parse::<f64>().ok()).filter(|number| !number.is_nan());
    number.ok_or("ERR value is not a valid float")
}

/// The sum of two numbers, without an exponent.
fn add(a: &[u8], b: &[u8]) -> Result<String, &'static str> {
    let sum = parse(a)? + parse(b)?;
    if !sum.is_finite() {
        return Err("ERR increment would produce NaN or Infinity");
    }
    let exact = decimal(a).zip(decimal(b)).and_then(|(a, b)| a.checked_add(b));
    // Adding zero makes a negative zero positive.
    Ok(exact.map_or_else(|| (sum + 0.0).to_string(), plain))
}

/// A number in units of its last possible digit; `None` if it has too many digits.
fn decimal(text: &[u8]) -> Option<i128> {
    let text = std::str::from_utf8(text).ok()?;
    if text.contains(['e', 'E']) {
        // The text of a number has no exponent.
        return decimal(text.parse::<f64>().ok()?.to_string().as_bytes());
    }
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    if fraction.len() > DECIMALS {
        return None;
    }
    format!("{whole}{fraction:0<DECIMALS$}").parse().ok()
}

fn plain(units: i128) -> String {
    let digits = format!("{:0width$}", units.unsigned_abs(), width = DECIMALS + 1);
    let (whole, fraction) = digits.split_at(digits.len() - DECIMALS);
    let text = format!("{whole}.{fraction}");
    let text = text.trim_end_matches('0').trim_end_matches('.');
    if units < 0 { format!("-{text}") } else { text.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sums_are_exact_and_have_no_exponent() {
        for (a, b, sum) in [
            ("0.1", "0.2", "0.3"),
            ("3", "1.1", "4.1"),
            ("1", "-1.1", "-0.1"),
            ("10.50", "-0.5", "10"),
            ("-.5", "+1", "0.5"),
            ("100", "0", "100"),
            ("17179869185", "1.5", "17179869186.5"),
            ("5.0e3", "2.0e2", "5200"),
            ("0.2", "1e-05", "0.20001"),
            ("0.024390243902439025", "-0.024390243902439025", "0"),
            ("1e30", "1", "1000000000000000000000000000000"),
        ] {
            assert_eq!(add(a.as_bytes(), b.as_bytes()).as_deref(), Ok(sum), "{a} + {b}");
        }
        for wrong in ["", " 1", "1 ", "x", "nan", "1.-5", "1\0", &"1".repeat(6_000)] {
            assert_eq!(add(wrong.as_bytes(), b"1"), Err("ERR value is not a valid float"), "{wrong:?}");
        }
        for (a, b) in [("1.7e308", "1.7e308"), ("inf", "1"), ("1e999", "-inf")] {
            assert!(add(a.as_bytes(), b.as_bytes()).unwrap_err().contains("NaN or Infinity"), "{a} + {b}");
        }
    }
}
