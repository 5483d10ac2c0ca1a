//! `research:*`: hypotheses, measured algorithms, projects and webhooks. This layer says who calls;
//! the crate `research` does the work, and knows who may see a project.

mod algorithms;
mod analytics;
mod exports;
mod hypotheses;
mod profiles;
mod projects;
mod runs;
mod studies;
mod topics;
mod webhooks;

pub use topics::publish_research_events;
pub(super) use topics::{MAY_SUBSCRIBE, add_topics};

use super::accounts::caller_of;
use super::namespace::MethodNamespace;
use super::topics::TopicDeps;
use research::{Actor, Research, ResearchError};
use session::dispatch::{Context, MethodError, MethodOptions, RegistryBuilder};

/// The permissions: to see, to state and run, and to manage what belongs to others.
const READ: &str = "research:read";
const WRITE: &str = "research:write";
const ADMIN: &str = "research:admin";

/// The dependencies of the methods.
#[derive(Clone, Debug)]
struct ResearchDeps {
    research: Research,
    topics: TopicDeps,
    everyone: bool,
}

impl ResearchDeps {
    /// Reads many records without holding up the other clients of this thread.
    async fn read_blocking<T: Send + 'static>(
        &self,
        ctx: &Context,
        read: impl FnOnce(&Research) -> Result<T, ResearchError> + Send + 'static,
    ) -> Result<T, MethodError> {
        let read = ctx.unless_draining(self.research.run_blocking(&actor_of(ctx), read)).await?;
        read.flatten().map_err(|error| super::errors::research(&error))
    }
}

/// The registered methods.
type Methods<'a> = MethodNamespace<'a, ResearchDeps>;

const LIMIT: usize = 100;
const LIMIT_MAX: usize = 1_000;

/// The first entry of a page, and how many it has.
fn page(offset: usize, limit: Option<usize>) -> (usize, usize) {
    (offset, limit.unwrap_or(LIMIT).clamp(1, LIMIT_MAX))
}

/// Who calls.
fn actor_of(ctx: &Context) -> Actor {
    let principal = ctx.principal();
    Actor {
        subject: principal.subject(),
        name: principal.name().map(str::to_owned),
        grants: principal.grants(),
        api_key: principal.account().and_then(|account| match account.proof {
            identity::Proof::Key { id, .. } => Some(id),
            identity::Proof::Token { .. } => None,
        }),
        is_admin: principal.has_permission(ADMIN),
        caller: caller_of(ctx),
    }
}

/// Options of a method that only reads.
fn reads(about: &str) -> MethodOptions {
    MethodOptions::described(about).read_only()
}

/// Options of a method that changes something. Events and revocations follow its commit.
fn writes(about: &str) -> MethodOptions {
    MethodOptions::described(about).run_to_completion()
}

/// Options of a method whose answer has what may be encrypted where it is stored: then it is not
/// written elsewhere.
fn sealed(to: &Methods<'_>, options: MethodOptions) -> MethodOptions {
    if to.deps.research.encrypts() { options.with_secret_answer() } else { options }
}

pub(super) fn add(to: &mut RegistryBuilder, research: &Research, everyone: bool, topics: &TopicDeps) {
    let deps = ResearchDeps { research: research.clone(), topics: topics.clone(), everyone };
    let mut methods = MethodNamespace { to, deps: &deps, everyone };
    algorithms::add(&mut methods);
    hypotheses::add(&mut methods);
    runs::add(&mut methods);
    studies::add(&mut methods);
    projects::add(&mut methods);
    profiles::add(&mut methods);
    webhooks::add(&mut methods);
    analytics::add(&mut methods);
    exports::add(&mut methods);
    topics::add_access_rule(to, &deps);
}
