//! Derives Events from status changes and stores the Markdown report of a run.

use api::{DrillRecord, GameDayRun, GameDayRunStatus, GameDayStatus, Phase, Verdict};
use gameday::calendar;
use k8s_openapi::api::core::v1::{ConfigMap, ObjectReference};
use kube::api::ObjectMeta;
use kube::{Api, Resource, ResourceExt};

use crate::act::by_us;
use crate::context::Context;
use crate::error::ApiError;
use crate::events::{Happening, Reason};

/// The key of the report in its ConfigMap.
pub(crate) const PAGE: &str = "report.md";

/// Returns the events for a change of a run's status.
pub(crate) fn news(before: &GameDayRunStatus, after: &GameDayRunStatus) -> Vec<Happening> {
    let mut news = Vec::new();
    if before.started_at.is_none() && after.started_at.is_some() {
        let note = "The run started and is waiting for a stable cluster.";
        news.push(Happening::new(Reason::RunStarted, note));
    }
    for (at, drill) in after.drills.iter().enumerate() {
        let former = before.drills.get(at);
        let known = former.map_or(0, |former| former.faults.len());
        if drill.faults.len() > known {
            news.push(Happening::new(Reason::DrillStarted, begins(drill, known)));
        }
        let verdict = former.and_then(|former| former.verdict);
        if verdict.is_none() && drill.verdict == Some(Verdict::Pass) {
            let note = format!("Drill {} passed.", drill.name);
            news.push(Happening::new(Reason::DrillPassed, note));
        }
    }
    if before.phase != Phase::Finished && after.phase == Phase::Finished {
        let reason = match after.verdict {
            Some(Verdict::Pass) => Reason::RunPassed,
            Some(Verdict::Fail) => Reason::RunFailed,
            Some(Verdict::Invalid) => Reason::RunInvalid,
            Some(Verdict::Refused) => Reason::RunRefused,
            Some(Verdict::Aborted) | None => Reason::RunAborted,
        };
        let why = after.why.clone().unwrap_or_default();
        news.push(Happening::new(reason, why));
    }
    news
}

fn begins(drill: &DrillRecord, known: usize) -> String {
    let hit = drill.faults.iter().skip(known);
    let hit: Vec<&str> = hit.map(|fault| fault.instance.as_str()).collect();
    format!(
        "Drill {} is injecting fault {} into {}.",
        drill.name,
        drill.scenario,
        hit.join(", ")
    )
}

/// Returns the warnings for a change of a GameDay's status.
pub(crate) fn news_of_day(before: &GameDayStatus, after: &GameDayStatus) -> Vec<Happening> {
    let hindrance = |status: &GameDayStatus| {
        let mut ready = status.conditions.iter().filter(|one| one.type_ == "Ready");
        let ready = ready.find(|ready| ready.status == "False")?;
        match ready.reason == calendar::WOULD_BE_REFUSED {
            true => Some(Reason::WouldBeRefused),
            false => Some(Reason::ScheduleUnreadable),
        }
    };
    let mut news = Vec::new();
    if let Some(reason) = hindrance(after).filter(|_| hindrance(before).is_none()) {
        news.push(Happening::new(
            reason,
            after.why.clone().unwrap_or_default(),
        ));
    }
    let missed = after.last_missed.as_ref();
    if let Some(missed) = missed.filter(|_| after.last_missed != before.last_missed) {
        let note = format!(
            "The run scheduled for {} was not created within its window and was skipped. Check \
             that the game day controller is running and can create GameDayRuns.",
            missed.0
        );
        news.push(Happening::new(Reason::RunMissed, note));
    }
    news
}

/// Publishes events on the run. `DrillStarted` is also published on the cluster, so that on-call
/// engineers can see that the fault is deliberate.
pub(crate) async fn tell(
    context: &Context,
    run: &GameDayRun,
    cluster: Option<&str>,
    news: Vec<Happening>,
) {
    let about = run.object_ref(&());
    for happening in news {
        if let Some(uid) = cluster
            && happening.reason == Reason::DrillStarted
        {
            let Happening { reason, note } = &happening;
            let note = format!("Game day run {}: {note}", run.name_any());
            let about = broken(run, uid);
            context
                .voice
                .tell(&about, Happening::new(*reason, note))
                .await;
        }
        context.voice.tell(&about, happening).await;
    }
}

fn broken(run: &GameDayRun, uid: &str) -> ObjectReference {
    ObjectReference {
        api_version: Some(format!("{}/{}", api::GROUP, api::VERSION)),
        kind: Some(api::KIND.to_owned()),
        name: Some(run.spec.run.cluster.clone()),
        namespace: run.namespace(),
        uid: Some(uid.to_owned()),
        ..ObjectReference::default()
    }
}

/// Stores the report in a ConfigMap owned by the run, unless the run never started or is deleted.
/// An existing report is not updated: that permission would also cover database ConfigMaps.
pub(crate) async fn keep(context: &Context, run: &GameDayRun) -> Result<(), ApiError> {
    let began = run.status.as_ref().filter(|it| it.started_at.is_some());
    let Some(status) = began.filter(|_| run.metadata.deletion_timestamp.is_none()) else {
        return Ok(());
    };
    let name = format!("{}-report", run.name_any());
    let page = gameday::report::markdown(&run.name_any(), &run.spec, status);
    let map = ConfigMap {
        metadata: ObjectMeta {
            name: Some(name.clone()),
            // Omit the managed-by label, or the operator would prune this ConfigMap.
            labels: Some([component()].into()),
            owner_references: run.controller_owner_ref(&()).map(|owner| vec![owner]),
            ..ObjectMeta::default()
        },
        data: Some([(PAGE.to_owned(), page)].into()),
        ..ConfigMap::default()
    };
    let namespace = run.namespace().unwrap_or_default();
    let pages: Api<ConfigMap> = Api::namespaced(context.client.clone(), &namespace);
    let kept = pages.create(&by_us(), &map).await;
    match kept.map_err(ApiError::of("create", "ConfigMap", &name)) {
        Err(error) if error.is_conflict() => Ok(()),
        kept => kept.map(drop),
    }
}

fn component() -> (String, String) {
    (
        manifests::labels::COMPONENT.to_owned(),
        "gameday".to_owned(),
    )
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn status(text: &serde_json::Value) -> GameDayRunStatus {
        serde_json::from_value(text.clone()).unwrap()
    }

    fn drill(instances: &[&str], verdict: Option<&str>) -> serde_json::Value {
        let at = "2026-01-06T09:00:00Z";
        let fault = |instance: &&str| json!({"instance": instance, "hits": "a", "plannedAt": at});
        json!({
            "name": "restart", "scenario": "RestartEveryServer", "verdict": verdict,
            "primaryBefore": "shop-0", "epochBefore": 1,
            "faults": instances.iter().map(fault).collect::<Vec<_>>(),
        })
    }

    #[test]
    fn each_change_of_a_run_is_told_once_and_names_who_is_hit() {
        let at = "2026-01-06T09:00:00Z";
        let begun = json!({"phase": "Steadying", "startedAt": at});
        let with = |phase: &str, drill: serde_json::Value| json!({"phase": phase, "startedAt": at, "drills": [drill]});
        let mut over = with("Finished", drill(&["shop-1", "shop-2"], Some("Pass")));
        over["verdict"] = json!("Pass");
        over["why"] = json!("All drills passed.");
        let course = [
            json!({"phase": "Waiting"}),
            begun,
            with("Injecting", drill(&["shop-1"], None)),
            with("Injecting", drill(&["shop-1", "shop-2"], None)),
            with("Steadying", drill(&["shop-1", "shop-2"], Some("Pass"))),
            over,
        ];
        let told = course.windows(2).flat_map(|pair| {
            let (before, after) = (status(&pair[0]), status(&pair[1]));
            assert_eq!(news(&after, &after), []);
            news(&before, &after)
        });
        let told = told.map(|it| format!("{:?}: {}", it.reason, it.note));
        assert_eq!(
            told.collect::<Vec<_>>(),
            [
                "RunStarted: The run started and is waiting for a stable cluster.",
                "DrillStarted: Drill restart is injecting fault RestartEveryServer into shop-1.",
                "DrillStarted: Drill restart is injecting fault RestartEveryServer into shop-2.",
                "DrillPassed: Drill restart passed.",
                "RunPassed: All drills passed.",
            ]
        );
    }
}
