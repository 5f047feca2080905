//! Game day faults for the operator itself. They disrupt its API server requests and so affect
//! every cluster, but do not touch databases. At most one fault is active. It expires automatically
//! and does not survive a restart.

mod listen;
pub mod way;

use std::str::FromStr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;
use uuid::Uuid;
use wire::operator_fault::OPERATOR_FAULT_SECONDS_MAX;
use wire::{Faults, Injection, OperatorFault};

use crate::cache::Key;

pub(crate) use listen::listen;

/// The clusters whose game days may inject operator faults. Empty by default.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Allowed(Vec<Key>);

impl FromStr for Allowed {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let named = text.split(',').filter(|one| !one.is_empty());
        let key = |one: &str| {
            let (namespace, name) = one.split_once('/').ok_or_else(|| {
                format!("invalid cluster \"{one}\": expected namespace/name, such as db/shop")
            })?;
            Ok(Key {
                namespace: namespace.to_owned(),
                name: name.to_owned(),
            })
        };
        named.map(key).collect::<Result<_, _>>().map(Self)
    }
}

/// Injects faults into this operator. Exists only if the allowlist is not empty.
#[derive(Clone)]
pub struct Breaker {
    allowed: Allowed,
    /// Identifies this process, so that requests addressed to another one are ignored.
    life: String,
    /// Terminates the process like SIGKILL, without releasing the Lease.
    die: Arc<dyn Fn() + Send + Sync>,
    broken: Arc<Mutex<Broken>>,
}

#[derive(Default)]
struct Broken {
    active: Option<Active>,
    /// Why new faults are currently rejected.
    unwilling: Option<String>,
    /// The ids of finished faults. A game day has only a few.
    over: Vec<String>,
}

struct Active {
    id: String,
    fault: OperatorFault,
    until: Instant,
}

impl Breaker {
    /// Returns an injector, or `None` if the allowlist is empty.
    pub fn armed(allowed: &Allowed, die: impl Fn() + Send + Sync + 'static) -> Option<Self> {
        (!allowed.0.is_empty()).then(|| Self {
            allowed: allowed.clone(),
            life: Uuid::new_v4().to_string(),
            die: Arc::new(die),
            broken: Arc::default(),
        })
    }

    /// Returns the active fault unless it has expired.
    fn present(&self) -> Option<OperatorFault> {
        let broken = self.lock();
        let active = broken.active.as_ref();
        let lasts = active.filter(|active| Instant::now() < active.until);
        lasts.map(|active| active.fault)
    }

    /// Starts the requested fault and stops one that is no longer requested. While another cluster
    /// needs the operator, no fault starts and one that blocks reconciliation stops.
    fn heed(&self, asked: Option<Injection<OperatorFault>>, unwilling: Option<String>) {
        let mut broken = self.lock();
        let is_asked = |id: &str| asked.as_ref().is_some_and(|asked| asked.id == id);
        let is_needed = unwilling.is_some();
        broken.unwilling = unwilling;
        let ended = broken.active.take_if(|active| {
            let is_over = Instant::now() >= active.until || !is_asked(&active.id);
            is_over || (is_needed && is_in_the_way(active.fault))
        });
        if let Some(Active { id, .. }) = ended {
            tracing::warn!(id, "game day operator fault ended");
            broken.over.push(id);
        }
        let is_new =
            |asked: &Injection<_>| asked.server == self.life && !broken.over.contains(&asked.id);
        if broken.active.is_none()
            && !is_needed
            && let Some(Injection { id, fault, .. }) = asked.filter(is_new)
        {
            tracing::warn!(id, fault = %serde_json::json!(fault), "injecting game day operator fault");
            let lasts = fault.seconds().min(OPERATOR_FAULT_SECONDS_MAX);
            let until = Instant::now() + Duration::from_secs(lasts.into());
            broken.active = Some(Active { id, fault, until });
        }
    }

    fn tell(&self) -> Faults {
        let broken = self.lock();
        let active = broken.active.iter().map(|active| active.id.clone());
        Faults {
            server: Some(self.life.clone()),
            active: active.collect(),
            over: broken.over.clone(),
            neglected: Vec::new(),
            unwilling: broken.unwilling.clone(),
        }
    }

    fn lock(&self) -> MutexGuard<'_, Broken> {
        self.broken.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Whether the fault persists while this process is the leader. The other faults cause a leader
/// change within seconds, which the game day waits for.
const fn is_in_the_way(fault: OperatorFault) -> bool {
    match fault {
        OperatorFault::FailApi { .. }
        | OperatorFault::SlowApi { .. }
        | OperatorFault::ConflictApi { .. } => true,
        OperatorFault::CrashBeforeWrite
        | OperatorFault::CrashAfterWrite
        | OperatorFault::LoseLease => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn breaker() -> Breaker {
        let allowed = "db/shop,db/mall".parse().unwrap();
        Breaker::armed(&allowed, || panic!("unexpected crash")).unwrap()
    }

    fn asked(of: &Breaker, id: &str) -> Injection<OperatorFault> {
        Injection {
            id: id.to_owned(),
            cluster_uid: "uid-of-shop".to_owned(),
            server: of.life.clone(),
            fault: OperatorFault::FailApi { seconds: 60 },
        }
    }

    #[test]
    fn nobody_is_allowed_by_an_empty_list_and_what_names_no_cluster_is_refused() {
        let none: Allowed = "".parse().unwrap();
        assert!(Breaker::armed(&none, || {}).is_none());
        let refused = "shop".parse::<Allowed>().unwrap_err();
        assert!(refused.starts_with("invalid cluster \"shop\""), "{refused}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_fault_ends_by_itself_and_does_not_begin_again() {
        let breaker = breaker();
        breaker.heed(Some(asked(&breaker, "one")), None);
        assert!(breaker.present().is_some());
        tokio::time::advance(Duration::from_mins(1)).await;
        assert_eq!(breaker.present(), None, "expires without polling");
        breaker.heed(Some(asked(&breaker, "one")), None);
        assert_eq!(breaker.present(), None);
        assert_eq!(breaker.tell().over, ["one"]);
    }

    #[test]
    fn a_fault_ends_when_it_is_asked_for_no_more_and_there_is_one_at_a_time() {
        let breaker = breaker();
        breaker.heed(Some(asked(&breaker, "one")), None);
        breaker.heed(Some(asked(&breaker, "two")), None);
        assert_eq!(breaker.tell().active, ["two"]);
        breaker.heed(None, None);
        assert_eq!(breaker.present(), None);
        assert_eq!(breaker.tell().over, ["one", "two"]);
    }

    #[test]
    fn nothing_begins_while_a_cluster_needs_the_operator_and_what_is_in_its_way_ends() {
        let breaker = breaker();
        let needed = || Some("db/orders is FailingOver".to_owned());
        breaker.heed(Some(asked(&breaker, "one")), needed());
        assert_eq!(breaker.present(), None);
        assert_eq!(breaker.tell().unwilling, needed());
        breaker.heed(Some(asked(&breaker, "one")), None);
        assert!(breaker.present().is_some(), "the fault is still requested");
        breaker.heed(Some(asked(&breaker, "one")), needed());
        assert_eq!(breaker.present(), None);
        let crash = Injection {
            fault: OperatorFault::CrashAfterWrite,
            ..asked(&breaker, "two")
        };
        breaker.heed(Some(crash.clone()), None);
        breaker.heed(Some(crash), needed());
        assert!(
            breaker.present().is_some(),
            "the game day awaits the restart"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn no_fault_lasts_longer_than_two_minutes_whatever_is_asked() {
        let breaker = breaker();
        let fault = OperatorFault::FailApi { seconds: 1800 };
        let asked = Injection {
            fault,
            ..asked(&breaker, "one")
        };
        breaker.heed(Some(asked), None);
        tokio::time::advance(Duration::from_secs(119)).await;
        assert_eq!(breaker.present(), Some(fault));
        tokio::time::advance(Duration::from_secs(1)).await;
        assert_eq!(breaker.present(), None);
    }

    #[test]
    fn what_was_asked_of_another_process_is_not_for_this_one() {
        let (former, breaker) = (breaker(), breaker());
        breaker.heed(Some(asked(&former, "one")), None);
        assert_eq!(breaker.present(), None);
    }
}
