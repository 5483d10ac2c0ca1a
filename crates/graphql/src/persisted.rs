//! Queries that clients send by their hash (automatic persisted queries). Anybody can fill the
//! cache, so it keeps texts: the extension of the library keeps them parsed, a hundred times as
//! large.

use std::num::NonZeroUsize;
use std::sync::Arc;

use async_graphql::async_trait::async_trait;
use async_graphql::extensions::{Extension, ExtensionContext, ExtensionFactory, NextPrepareRequest};
use async_graphql::parser::types::OperationType;
use async_graphql::{Request, ServerError, ServerResult};
use data_encoding::HEXLOWER;
use lru::LruCache;
use parking_lot::Mutex;
use ring::digest::{SHA256, digest};
use serde::Deserialize;

/// Longer queries are executed, but not kept.
const QUERY_BYTES_MAX: usize = 8 * 1024;

/// The last queries, by their hash. Clones share them.
#[derive(Clone)]
pub(crate) struct PersistedQueries(Arc<Mutex<LruCache<String, String>>>);

/// The member `persistedQuery` of the extensions of a request.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct QueryHash {
    version: u32,
    sha256_hash: String,
}

impl PersistedQueries {
    pub(crate) fn new(count: usize) -> Self {
        // `new` would allocate for all entries at once.
        let mut cache = LruCache::unbounded();
        cache.resize(NonZeroUsize::new(count).unwrap_or(NonZeroUsize::MIN));
        Self(Arc::new(Mutex::new(cache)))
    }

    /// Fills in the query of a request that has none, and keeps that of any other.
    fn resolve(&self, request: &mut Request, hash: String) -> ServerResult<()> {
        if request.query.is_empty() {
            // Clients match the text of this error.
            let known = self.0.lock().get(&hash).cloned().ok_or_else(|| error("PersistedQueryNotFound"))?;
            request.query = known;
            return Ok(());
        }
        if hash != HEXLOWER.encode(digest(&SHA256, request.query.as_bytes()).as_ref()) {
            return Err(error("provided sha does not match query"));
        }
        // A page of another site could run a mutation by a link with its hash.
        let mutates =
            request.parsed_query()?.operations.iter().any(|it| it.1.node.ty == OperationType::Mutation);
        if !mutates && request.query.len() <= QUERY_BYTES_MAX {
            self.0.lock().put(hash, request.query.clone());
        }
        Ok(())
    }
}

impl ExtensionFactory for PersistedQueries {
    fn create(&self) -> Arc<dyn Extension> {
        Arc::new(self.clone())
    }
}

#[async_trait]
impl Extension for PersistedQueries {
    async fn prepare_request(
        &self,
        context: &ExtensionContext<'_>,
        mut request: Request,
        next: NextPrepareRequest<'_>,
    ) -> ServerResult<Request> {
        match request.extensions.remove("persistedQuery").map(async_graphql::from_value) {
            None => {}
            Some(Ok(QueryHash { version: 1, sha256_hash })) => self.resolve(&mut request, sha256_hash)?,
            Some(_) => return Err(error("persistedQuery must be {version: 1, sha256Hash}")),
        }
        next.run(context, request).await
    }
}

fn error(text: &str) -> ServerError {
    ServerError::new(text, None)
}
