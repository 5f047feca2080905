//! The data that the user has asked for.

use api::RestoreSpec;

use crate::commands::restore::RestoreArgs;
use crate::commands::restore::target::Source;
use crate::shared::error::PluginError;
use crate::shared::text::shell_word;

pub(crate) struct Request {
    /// The flags that select the data, in a fixed order. They identify a repeated command.
    pub(super) arguments: String,
    pub(super) target: RestoreSpec,
    /// The earlier cluster whose backups are restored.
    pub(super) source_uid: Option<String>,
    /// The earlier cluster whose PVCs are adopted instead of a restore.
    pub(super) volumes_of: Option<String>,
}

impl Request {
    pub(in crate::commands::restore) fn new(
        args: &RestoreArgs,
        from: Source<'_>,
        target: RestoreSpec,
    ) -> Result<Self, PluginError> {
        let name = &args.name;
        if from.name != name {
            return Err(PluginError::refused(format!(
                "--replace restores only the history of {name}; omit --from, or use --from \
                 {name}/UID"
            )));
        }
        let flags = [
            ("from", from.uid.and(args.from.as_ref())),
            ("volumes-of", args.volumes_of.as_ref()),
            ("backup", target.backup.as_ref()),
            ("time", target.time.as_ref()),
            ("before-gtid", target.before_gtid.as_ref()),
        ];
        let mut flags: Vec<String> = flags
            .into_iter()
            .filter_map(|(flag, value)| Some(format!("--{flag} {}", shell_word(value?))))
            .collect();
        if flags.is_empty() {
            return Err(PluginError::refused(
                "--replace needs a target; add --time, --before-gtid or --backup",
            ));
        }
        flags.extend(args.accept_inexact.then(|| "--accept-inexact".to_owned()));
        Ok(Self {
            arguments: flags.join(" "),
            target,
            source_uid: from.uid.map(str::to_owned),
            volumes_of: args.volumes_of.clone(),
        })
    }

    pub(super) fn is_restore(&self) -> bool {
        self.volumes_of.is_none()
    }
}
