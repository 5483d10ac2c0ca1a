//! Accounts beside a simple model: who may still use what, whatever was done in between.

use std::sync::Arc;

use helios::accounts::{AccountOptions, Accounts, AuditCaller, KeyRing, LoginResult, TokenOptions};
use helios::base::{Clock, Random};
use helios::store::{Store, StoreDeps, StoreOptions};
use helios::testing::MemoryDisk;

use crate::seeds;

/// A login: what it gave last, when that ends, and whether nobody has ended it.
struct Login {
    given: LoginResult,
    ends_s: u64,
    good: bool,
}

impl Login {
    fn new(given: LoginResult, clock: &Clock) -> Self {
        let ends_s = clock.now_ms() / 1_000 + given.expires_in_s;
        Self { given, ends_s, good: true }
    }
}

async fn live(seed: u64) {
    println!("seed {seed}");
    let (mut random, clock) = (Random::seeded(seed), Clock::manual(1_795_000_000_000));
    let disk = Arc::new(MemoryDisk::new(seed));
    let options = StoreOptions { data_dir: "/store".into(), ..StoreOptions::default() };
    let store =
        Store::open(&options, StoreDeps { disk, clock: clock.clone(), ..StoreDeps::default() }).unwrap();
    let ring = KeyRing::open(&store, &TokenOptions::default()).await.unwrap();
    let options =
        AccountOptions { bcrypt_cost: 4, attempts: 0, hash_threads: 1, ..AccountOptions::default() };
    let accounts = Accounts::open(&store, &ring, &options).await.unwrap();
    let (caller, mut number) = (AuditCaller::server(), 0);
    let password = |number: u32| format!("password {number}");
    let ann = accounts.register(&caller, "ann", &password(number)).await.unwrap().id;
    let (mut logins, mut disabled) = (Vec::<Login>::new(), false);
    for step in 0..120 {
        clock.advance_ms(random.next_u64() % 120_000);
        let at = random.next_u64() as usize % logins.len().max(1);
        match (random.next_u64() % 10, logins.get_mut(at)) {
            (0..=2, _) | (_, None) => {
                let given = accounts.login(&caller, "ann", &password(number)).await;
                assert_eq!(given.is_ok(), !disabled, "seed {seed}, step {step}");
                logins.extend(given.map(|given| Login::new(given, &clock)));
            }
            (3..=5, Some(login)) => {
                let given = accounts.refresh(&caller, &login.given.refresh_token, None, None).await;
                assert_eq!(given.is_ok(), login.good, "seed {seed}, step {step}: a refresh");
                if let Ok(given) = given {
                    *login = Login::new(given, &clock);
                }
            }
            (6, Some(login)) if login.good => {
                accounts.logout(&caller, login.given.principal.account().unwrap()).await.unwrap();
                login.good = false;
            }
            (7, _) => {
                number += 1;
                accounts.set_password(&caller, ann, &password(number)).await.unwrap();
                logins.iter_mut().for_each(|login| login.good = false);
            }
            _ => {
                disabled = !disabled;
                accounts.set_disabled(&caller, ann, disabled).await.unwrap();
                logins.iter_mut().for_each(|login| login.good = false);
            }
        }
        for login in &logins {
            let known = accounts.authenticate_token(&login.given.access_token).is_ok();
            let wanted = login.good && clock.now_ms() / 1_000 < login.ends_s;
            assert_eq!(known, wanted, "seed {seed}, step {step}: an access token");
        }
    }
}

#[test]
fn what_was_ended_stays_so_whatever_comes_after() {
    let rt = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    seeds(20).for_each(|seed| rt.block_on(live(seed)));
}
