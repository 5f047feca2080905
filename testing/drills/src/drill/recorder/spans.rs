//! Operations on wall-clock intervals.

/// Start and end, in microseconds since the Unix epoch.
pub(super) type Span = (u64, u64);

/// Intersects two sorted lists of disjoint spans.
pub(super) fn intersect(one: &[Span], other: &[Span]) -> Vec<Span> {
    let common = |(from, until): &Span| {
        let from = *from;
        let until = *until;
        let parts = other
            .iter()
            .map(move |(a, b)| (from.max(*a), until.min(*b)));
        parts.filter(|(from, until)| from < until)
    };
    one.iter().flat_map(common).collect()
}

/// Removes `others` from `spans`.
pub(super) fn subtract(spans: &[Span], others: &[Span]) -> Vec<Span> {
    others.iter().fold(spans.to_vec(), |left, (a, b)| {
        let around = |(from, until): Span| [(from, until.min(*a)), (from.max(*b), until)];
        let parts = left.into_iter().flat_map(around);
        parts.filter(|(from, until)| from < until).collect()
    })
}

/// Groups sorted timestamps into spans with gaps of at most `apart_max`.
pub(super) fn coalesce(moments: &[u64], apart_max: u64) -> Vec<Span> {
    let mut spans: Vec<Span> = Vec::new();
    for moment in moments {
        match spans.last_mut() {
            Some((_, until)) if moment.saturating_sub(*until) <= apart_max => *until = *moment,
            Some(_) | None => spans.push((*moment, *moment)),
        }
    }
    spans
}

pub(super) fn longest(spans: &[Span]) -> Option<Span> {
    spans.iter().copied().max_by_key(length)
}

/// The sum of the lengths.
pub(super) fn total(spans: &[Span]) -> u64 {
    spans.iter().map(length).sum()
}

pub(super) fn length((from, until): &Span) -> u64 {
    until.saturating_sub(*from)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn intersects_spans() {
        let one = [(0, 10), (20, 30)];
        assert_eq!(intersect(&one, &[(5, 25)]), [(5, 10), (20, 25)]);
        assert_eq!(intersect(&one, &[(10, 20)]), []);
        assert_eq!(total(&intersect(&one, &[(0, 4), (6, 40)])), 18);
    }

    #[test]
    fn subtracts_spans() {
        let all = [(0, 10), (20, 30)];
        assert_eq!(subtract(&all, &[(5, 25)]), [(0, 5), (25, 30)]);
        assert_eq!(
            subtract(&all, &[(22, 24), (10, 20)]),
            [(0, 10), (20, 22), (24, 30)]
        );
        assert_eq!(subtract(&all, &[(0, 40)]), []);
    }

    #[test]
    fn coalesces_nearby_timestamps() {
        assert_eq!(coalesce(&[1, 3, 5, 20, 22], 3), [(1, 5), (20, 22)]);
        assert_eq!(longest(&coalesce(&[1, 3, 5, 20, 22], 3)), Some((1, 5)));
        assert_eq!(coalesce(&[], 3), []);
    }
}
