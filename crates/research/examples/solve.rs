//! Solves a file of QAPLIB or TSPLIB: `cargo run --release -p helios-research --example solve --
//! nug30.dat qap memetic 1000 6124`, with the budget in milliseconds and, if it is known, the best
//! cost. Ten seeds; prints what each has found.

use std::sync::atomic::AtomicBool;

use helios_research::{Budget, algorithm_by_id, read_instance};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut args = std::env::args().skip(1);
    let mut next = || args.next().ok_or("FILE PROBLEM ALGORITHM MILLISECONDS [BEST]");
    let (file, problem, algorithm, time_ms) = (next()?, next()?, next()?, next()?.parse()?);
    let best: Option<f64> = next().ok().map(|best| best.parse()).transpose()?;
    let problem = serde_json::from_value(problem.into())?;
    let instance = read_instance(&file, problem, &std::fs::read_to_string(&file)?)?;
    let algorithm = algorithm_by_id(&algorithm).ok_or("no such algorithm")?;
    for seed in 1..=10 {
        let budget = Budget { time_ms, evaluations: 0 };
        let found = algorithm.run(&instance, seed, budget, &AtomicBool::new(false)).ok_or("not for this")?;
        let value = instance.evaluate(&found.solution)?;
        let gap = best.map(|best| format!(", gap {:.2} %", 100.0 * (value / best - 1.0))).unwrap_or_default();
        println!("seed {seed}: {value}{gap}, {} evaluations", found.evaluations);
    }
    Ok(())
}
