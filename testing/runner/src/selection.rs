//! Selects steps of the plan by tier and by name.

use super::TestRunError;
use super::plan::{default_steps, is_default, plan};
use super::step::Step;
use super::tier::{Machine, Scope, Tier};

/// The steps that the command line asks for.
#[derive(Debug, clap::Args)]
pub(super) struct Selection {
    /// Run CI's selection of only this tier; may be repeated.
    #[arg(long = "tier", value_name = "TIER", value_enum)]
    tiers: Vec<Tier>,
    /// Run CI's selection of all tiers. Needs root and micromamba.
    #[arg(long, conflicts_with = "full")]
    ci: bool,
    /// With --ci, omit the steps of plain `cargo xtask test`.
    #[arg(long, requires = "ci")]
    skip_default: bool,
    /// Run every test, not only the selection that CI runs. Takes hours without --tier.
    #[arg(long)]
    full: bool,
    /// Run only this step, named as in --list; may be repeated.
    #[arg(long = "step", value_name = "NAME")]
    names: Vec<String>,
}

impl Selection {
    pub(super) fn is_default(&self) -> bool {
        self.has_all_tiers() && !self.ci && !self.full
    }

    pub(super) fn has_all_tiers(&self) -> bool {
        self.tiers.is_empty() && self.names.is_empty()
    }

    pub(super) fn scope(&self) -> Scope {
        if self.full { Scope::Full } else { Scope::Quick }
    }

    /// The selected steps, in the order of the plan. Only the default selection depends on the machine.
    pub(super) fn steps(&self, machine: Machine) -> Result<Vec<(Tier, Step)>, TestRunError> {
        if self.is_default() {
            return Ok(default_steps(machine));
        }
        let mut steps = plan(&self.tiers, self.scope());
        steps.retain(|(_, step)| !(self.skip_default && is_default(step)));
        let is_unknown = |name: &&String| !steps.iter().any(|step| is_named(step, name));
        if let Some(unknown) = self.names.iter().find(is_unknown) {
            return Err(TestRunError::UnknownStep(unknown.clone()));
        }
        if !self.names.is_empty() {
            steps.retain(|step| self.names.iter().any(|name| is_named(step, name)));
        }
        Ok(steps)
    }
}

/// The part of a title before a colon names all steps that share it, as in `pure/cargo-test`.
fn is_named((tier, step): &(Tier, Step), name: &str) -> bool {
    let group = step.title.split(':').next().unwrap_or_default();
    step_name(*tier, step.title) == name || step_name(*tier, group) == name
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
    use clap::Parser;

    use super::Machine::{WithMicromamba, WithoutMicromamba};
    use super::*;

    fn names_on(machine: Machine, line: &str) -> Result<Vec<String>, TestRunError> {
        let arguments = crate::Arguments::try_parse_from(line.split(' ')).unwrap();
        let steps = arguments.selection.steps(machine)?.into_iter();
        Ok(steps
            .map(|(tier, step)| step_name(tier, step.title))
            .collect())
    }

    fn names(line: &str) -> Vec<String> {
        names_on(WithMicromamba, line).unwrap()
    }

    #[test]
    fn the_two_commands_of_ci_run_each_of_its_steps_once() {
        let mut both = [names("test"), names("test --ci --skip-default")].concat();
        let mut all = names("test --ci");
        both.sort();
        all.sort();
        assert_eq!(both, all);
    }

    #[test]
    fn only_the_default_selection_adapts_to_missing_micromamba() {
        let without = |line| names_on(WithoutMicromamba, line).unwrap();
        let mut portable = names("test");
        portable.retain(|name| name.starts_with("pure/") || name.starts_with("sim/"));
        assert_eq!(without("test"), portable);
        assert_ne!(names("test"), portable);
        for line in ["test --ci", "test --full", "test --tier apiserver"] {
            assert_eq!(without(line), names(line), "{line}");
        }
    }

    #[test]
    fn each_name_selects_exactly_one_step() {
        for line in ["test --ci", "test --full"] {
            for name in names(line) {
                assert_eq!(names(&format!("{line} --step {name}")), [name]);
            }
        }
    }

    #[test]
    fn a_step_that_runs_in_parts_keeps_its_name() {
        assert_eq!(
            names("test --step sim/300-seeds"),
            ["sim/300-seeds-first-50", "sim/300-seeds-others"]
        );
    }

    #[test]
    fn named_steps_keep_their_order_and_must_all_exist() {
        let line = "test --step pure/tidy --step demo/demo-context --step sim/2000-seeds";
        assert_eq!(
            names(&format!("{line} --full")),
            ["pure/tidy", "sim/2000-seeds", "demo/demo-context"]
        );
        assert!(matches!(
            names_on(WithMicromamba, line),
            Err(TestRunError::UnknownStep(name)) if name == "demo/demo-context"
        ));
    }
}
