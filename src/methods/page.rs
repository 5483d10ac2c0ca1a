//! Pagination by offset, for lists of things that have a name.

use crate::api::PageParams;

/// The default and the maximum number of items in a page.
const LIMIT: usize = 100;
const LIMIT_MAX: usize = 1_000;

/// Picks the items of a page from a whole list, and counts those of all pages.
pub(super) struct PageFilter {
    params: PageParams,
    /// How many items have matched the search so far.
    pub(super) total: usize,
}

impl PageFilter {
    pub(super) fn new(params: Option<PageParams>) -> Self {
        Self { params: params.unwrap_or_default(), total: 0 }
    }

    /// Whether the next item of the list belongs to the page.
    pub(super) fn takes(&mut self, name: &str) -> bool {
        let PageParams { search, offset, limit } = &self.params;
        if !name.contains(search) {
            return false;
        }
        let place = self.total.checked_sub(*offset);
        self.total += 1;
        place.is_some_and(|place| place < limit.unwrap_or(LIMIT).clamp(1, LIMIT_MAX))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn page(search: &str, offset: usize, limit: Option<usize>) -> (Vec<usize>, usize) {
        let mut page = PageFilter::new(Some(PageParams { search: search.into(), offset, limit }));
        let items = (0..5_000).filter(|number| page.takes(&format!("<{number}>"))).collect();
        (items, page.total)
    }

    #[test]
    fn a_page_is_bounded_and_the_total_counts_what_matches() {
        assert_eq!(page("", 0, None), ((0..100).collect(), 5_000));
        assert_eq!(page("", 10, Some(usize::MAX)), ((10..1_010).collect(), 5_000));
        assert_eq!(page("999>", 1, Some(2)), (vec![1_999, 2_999], 5));
        assert_eq!(page("", usize::MAX, None), (vec![], 5_000));
    }
}
