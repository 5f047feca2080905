//! Checks that the operator makes no API writes for idle clusters.

use std::time::{Duration, Instant};

use testbed::stage::{OperatorWrite, Stage, StageError, Wait};
use testbed::terminal::Terminal;

use crate::{Field, stage};

/// A cluster is idle after this long without an operator write.
const SETTLED: Duration = Duration::from_secs(8);
/// The timeout for becoming idle.
const SETTLED_SECONDS_MAX: u64 = 120;

impl Field {
    /// Waits until nothing is written in the namespaces of these clusters.
    pub fn settle(fields: &[&Self]) {
        let mut since = (position(), Instant::now());
        let wait = Wait {
            what: "the operator to stop writing",
            seconds_max: SETTLED_SECONDS_MAX,
        };
        let found = |stage: &Stage| -> Result<Option<()>, StageError> {
            if !written(stage, fields, since.0)?.is_empty() {
                since = (position(), Instant::now());
            }
            Ok((since.1.elapsed() >= SETTLED).then_some(()))
        };
        let about = &fields[0].name;
        stage()
            .wait(&wait, &mut Terminal::new(), about, found)
            .unwrap();
    }

    /// Asserts that the operators write nothing, including events, during `time`.
    pub fn are_quiet(fields: &[&Self], time: Duration) {
        let begun = position();
        std::thread::sleep(time);
        let writes = written(stage(), fields, begun).unwrap();
        let seconds = time.as_secs();
        println!(
            "{} writes in {seconds} s in {} namespaces",
            writes.len(),
            fields.len()
        );
        let writes: Vec<String> = writes.iter().map(ToString::to_string).collect();
        assert_eq!(
            writes,
            Vec::<String>::new(),
            "API writes during {seconds} s of idle time"
        );
    }

    /// The operators' writes in this namespace since an audit log position.
    pub fn written_since(&self, position: u64) -> Vec<OperatorWrite> {
        written(stage(), &[self], position).unwrap()
    }
}

/// The current end of the audit log.
pub fn position() -> u64 {
    stage().cluster.audit_log().position().unwrap()
}

fn written(stage: &Stage, fields: &[&Field], since: u64) -> Result<Vec<OperatorWrite>, StageError> {
    let mut writes = stage.operator_writes(since)?;
    writes.retain(|write| {
        fields
            .iter()
            .any(|field| field.name.namespace == write.namespace)
    });
    Ok(writes)
}
