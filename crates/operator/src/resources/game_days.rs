//! Game days require both the operator's flag and `spec.gameDays`. Otherwise no client certificate
//! is issued for them and an existing one is deleted. The game day controller checks the
//! namespace's opt-in itself.

use k8s_openapi::api::core::v1::Secret;
use katazuke_core::conditions::Condition;
use manifests::{GAME_DAYS_VARIABLE, OPERATOR_NAMESPACE, OPERATOR_SERVICE_ACCOUNT, names};
use wire::layout;

use super::Valid;
use super::fetch::Fetched;
use super::secrets::{owned, text};

/// The operator's `--game-days` setting.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum GameDays {
    /// Game days are disabled for all clusters. This is the default.
    Off,
    /// Game days are enabled for clusters whose spec allows them.
    Armed,
}

/// Whether the cluster should have a game day client certificate.
pub(super) fn are_allowed(valid: &Valid, game_days: GameDays) -> bool {
    game_days == GameDays::Armed && valid.cluster.blast_class_max.is_some()
}

/// Returns the game day client certificate that agents should accept, once it is stored.
pub(super) fn certificate(valid: &Valid, game_days: GameDays, fetched: &Fetched) -> Option<String> {
    if !are_allowed(valid, game_days) {
        return None;
    }
    let secret = fetched.secret(&names::game_day_secret(&valid.cluster.name))?;
    let ours: &Secret = owned(&secret, &[&valid.cluster.uid]).ok()?;
    text(ours, layout::TLS_CERT)
}

/// Builds the `GameDaysAllowed` condition if the spec enables game days.
pub(super) fn condition(valid: &Valid, game_days: GameDays) -> Option<Condition> {
    let most = valid.cluster.blast_class_max?;
    let (reason, message) = match game_days {
        GameDays::Armed => (
            "Armed",
            format!(
                "Game days may inject faults up to blast class {most} into this cluster if the \
                 namespace also allows them."
            ),
        ),
        GameDays::Off => (
            "OperatorNotArmed",
            format!(
                "Game days cannot run: spec.gameDays allows faults up to blast class {most}, \
                 but game days are disabled in the operator. Remove spec.gameDays, or enable \
                 them: kubectl --namespace {OPERATOR_NAMESPACE} set env \
                 deployment/{OPERATOR_SERVICE_ACCOUNT} {GAME_DAYS_VARIABLE}=true"
            ),
        ),
    };
    Some(Condition {
        kind: "GameDaysAllowed",
        status: Some(game_days == GameDays::Armed),
        reason,
        message,
    })
}
