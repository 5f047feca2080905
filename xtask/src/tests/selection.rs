//! Selects steps of the plan by tier and by name.

use super::plan::plan;
use super::step::Step;
use super::{Scope, TestRunError, Tier};

/// The steps that the command line asks for.
#[derive(Debug, Clone, Copy)]
pub struct Selection<'a> {
    pub scope: Scope,
    /// An empty list selects all tiers.
    pub tiers: &'a [Tier],
    /// Step names. An empty list selects all steps of the tiers.
    pub names: &'a [String],
}

impl Selection<'_> {
    /// The selected steps, in the order of the plan.
    pub(super) fn steps(self) -> Result<Vec<(Tier, Step)>, TestRunError> {
        let mut steps = plan(self.tiers, self.scope);
        let name = |(tier, step): &(Tier, Step)| step_name(*tier, step.title);
        let known: Vec<String> = steps.iter().map(name).collect();
        if let Some(unknown) = self.names.iter().find(|it| !known.contains(it)) {
            return Err(TestRunError::UnknownStep(unknown.clone()));
        }
        steps.retain(|step| self.names.is_empty() || self.names.contains(&name(step)));
        Ok(steps)
    }
}

/// The argument of `--step`, such as `sim/2000-seeds`. It needs no quotes in a shell.
pub(super) fn step_name(tier: Tier, title: &str) -> String {
    let title = title.to_lowercase().replace(',', "");
    let words = title.split(|it: char| !it.is_ascii_alphanumeric() && it != '.');
    let words: Vec<&str> = words.filter(|word| !word.is_empty()).collect();
    format!("{tier}/{}", words.join("-"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn titles(scope: Scope, names: &[String]) -> Result<Vec<&'static str>, TestRunError> {
        let selection = Selection {
            scope,
            tiers: &[],
            names,
        };
        Ok(selection.steps()?.iter().map(|(_, it)| it.title).collect())
    }

    #[test]
    fn each_name_selects_exactly_one_step() {
        for scope in [Scope::Quick, Scope::Full] {
            for (tier, step) in plan(&[], scope) {
                let name = step_name(tier, step.title);
                assert_eq!(titles(scope, &[name]).unwrap(), [step.title]);
            }
        }
    }

    #[test]
    fn named_steps_keep_their_order_and_must_all_exist() {
        let names = ["pure/tidy", "demo/demo-context", "sim/2000-seeds"].map(str::to_owned);
        assert_eq!(
            titles(Scope::Full, &names).unwrap(),
            ["tidy", "2,000 seeds", "demo --context"]
        );
        assert!(matches!(
            titles(Scope::Quick, &names),
            Err(TestRunError::UnknownStep(name)) if name == "demo/demo-context"
        ));
    }
}
