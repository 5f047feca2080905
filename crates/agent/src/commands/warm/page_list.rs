//! Converts a buffer pool dump of one instance into a list of pages for another.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use wire::warmup::{HotPages, PageId};

pub(super) type TablespaceNames = BTreeMap<u32, String>;

/// The smallest `innodb_buffer_pool_dump_pct` that yields the wanted number of pages.
pub(super) fn dump_percent(wanted_pages: usize, cached_pages: usize) -> usize {
    (wanted_pages * 100)
        .div_ceil(cached_pages.max(1))
        .clamp(1, 100)
}

/// A dump has the LRU list of each buffer pool instance in turn. They are about equally long, so
/// interleaving equal parts approximates one list.
pub(super) fn select_hottest(
    dump: &str,
    pool_instances: usize,
    mut tablespaces: TablespaceNames,
    pages_max: usize,
) -> HotPages {
    let dumped: Vec<PageId> = dump.lines().filter_map(parse_line).collect();
    let list_length = dumped.len().div_ceil(pool_instances.max(1));
    let pages: Vec<PageId> = (0..list_length)
        .flat_map(|rank| dumped.iter().skip(rank).step_by(list_length))
        .filter(|(space, _)| tablespaces.contains_key(space))
        .take(pages_max)
        .copied()
        .collect();
    let used: BTreeSet<u32> = pages.iter().map(|(space, _)| *space).collect();
    tablespaces.retain(|space, _| used.contains(space));
    HotPages { tablespaces, pages }
}

fn parse_line(line: &str) -> Option<PageId> {
    let (space, page) = line.split_once(',')?;
    Some((space.parse().ok()?, page.parse().ok()?))
}

/// Replaces the tablespace IDs with the local ones, and omits tablespaces that do not exist here.
pub(super) fn translate(hot: &HotPages, local: &TablespaceNames) -> Vec<PageId> {
    let by_name: BTreeMap<&String, u32> = local.iter().map(|(id, name)| (name, *id)).collect();
    let local_ids: BTreeMap<u32, u32> = hot
        .tablespaces
        .iter()
        .filter_map(|(id, name)| Some((*id, *by_name.get(name)?)))
        .collect();
    hot.pages
        .iter()
        .filter_map(|(space, page)| Some((*local_ids.get(space)?, *page)))
        .collect()
}

pub(super) fn render(pages: &[PageId]) -> String {
    let mut text = String::new();
    for (space, page) in pages {
        // Writing to a String cannot fail.
        let _ = writeln!(text, "{space},{page}");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names<const N: usize>(entries: [(u32, &str); N]) -> TablespaceNames {
        entries.map(|(id, name)| (id, name.to_owned())).into()
    }

    #[test]
    fn dumps_only_the_needed_part_of_a_large_pool() {
        let percents = [0, 8_192, 4_194_304, 100_000_000].map(|it| dump_percent(500_000, it));
        assert_eq!(percents, [100, 100, 12, 1]);
    }

    #[test]
    fn keeps_the_head_of_each_lru_list_and_matches_tablespaces_by_name() {
        let dump = "2,10\n0,5\n4,12\n3,20\n2,21\n4,22\n";
        let hot = select_hottest(dump, 2, names([(2, "a/t"), (3, "a/new"), (4, "a/cold")]), 3);
        let expected = HotPages {
            tablespaces: names([(2, "a/t"), (3, "a/new")]),
            pages: vec![(2, 10), (3, 20), (2, 21)],
        };
        assert_eq!(hot, expected);
        let local = names([(3, "a/cold"), (7, "a/t")]);
        assert_eq!(render(&translate(&hot, &local)), "7,10\n7,21\n");
    }

    #[test]
    fn an_empty_dump_has_no_pages() {
        assert_eq!(select_hottest("", 8, names([(2, "a/t")]), 3).pages, []);
    }
}
