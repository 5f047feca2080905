//! Alerts that a real Prometheus fires for what was done to a real cluster. Waits for
//! them; never looks at what the operator says of itself.

use std::collections::BTreeSet;

use testbed::prometheus::{DASHBOARD, RULES, queries, quick};
use testbed::stage::{Monitored, Name, Stage, StageError, Wait};
use testbed::terminal::Terminal;

use crate::stage;

/// Nobody can cause these on a cluster within minutes, or without a bug: a made
/// exposition shows them, in `tests/monitoring.rs`.
pub const NOT_CAUSED: [&str; 5] = [
    "KatazukeApiRefuses",
    "KatazukeCertificateEnding",
    "KatazukeGameDayFailed",
    "KatazukeGameDaysNotRun",
    "KatazukePanicked",
];

/// From a fault, or its end, to what Prometheus makes of it.
const SECONDS_MAX: u64 = 120;

/// A Prometheus that watches the cluster, and which alerts it has fired.
#[derive(Debug)]
pub struct Alarms {
    /// It.
    pub prometheus: Monitored<'static>,
    fired: BTreeSet<String>,
    about: Name,
}

impl Alarms {
    /// Begins to watch; a wait in vain tells of this cluster.
    pub fn watch(about: &Name) -> Self {
        Self {
            prometheus: stage().monitor(&quick(RULES).unwrap()).unwrap(),
            fired: BTreeSet::new(),
            about: about.clone(),
        }
    }

    /// Waits until every query of the dashboard has an answer for the cluster, and
    /// nothing fires.
    pub fn all_is_well(&self) {
        let Name { namespace, name } = &self.about;
        let queries = queries(DASHBOARD, namespace, name).unwrap();
        self.wait(
            "every query of the dashboard to be answered, and nothing to fire",
            |prometheus| {
                for query in &queries {
                    if prometheus.query(&query.expr)?.is_empty() {
                        return Ok(Some(format!("nothing for {query:?}")));
                    }
                }
                let firing = prometheus.firing()?;
                Ok((!firing.is_empty()).then(|| format!("{firing:?}")))
            },
        );
    }

    /// Waits until all of these fire.
    pub fn fire(&mut self, wanted: &[String]) {
        self.wait(&format!("{wanted:?} to fire"), |prometheus| {
            let firing = prometheus.firing()?;
            let fires = wanted.iter().all(|alert| firing.contains(alert));
            Ok((!fires).then(|| format!("{firing:?}")))
        });
        println!("fired: {wanted:?}");
        self.fired.extend(wanted.iter().cloned());
    }

    /// Waits until none of these fires any more.
    pub fn clear(&self, wanted: &[String]) {
        self.wait(&format!("{wanted:?} to clear"), |prometheus| {
            let firing = prometheus.firing()?;
            let fires = wanted.iter().any(|alert| firing.contains(alert));
            Ok(fires.then(|| format!("{firing:?}")))
        });
    }

    /// The names of all that were waited for.
    pub fn fired(&self) -> BTreeSet<&str> {
        let names = self.fired.iter();
        names.filter_map(|alert| alert.split(' ').next()).collect()
    }

    /// Until nothing is in the way any more; what was last is printed.
    fn wait(
        &self,
        what: &str,
        mut in_the_way: impl FnMut(&Monitored<'_>) -> Result<Option<String>, StageError>,
    ) {
        let wait = Wait {
            what,
            seconds_max: SECONDS_MAX,
        };
        let mut last = None;
        let mut terminal = Terminal::new();
        let waited = stage().wait(&wait, &mut terminal, &self.about, |_: &Stage| {
            last = in_the_way(&self.prometheus)?;
            Ok(last.is_none().then_some(()))
        });
        assert!(waited.is_ok(), "{last:?}\n{waited:?}");
    }
}
