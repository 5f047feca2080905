//! Runs the guest in QEMU, without a network device and with read-only shares.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};

use crate::cluster::ClusterError;
use crate::host::{Progress, cache_folder, command_killed_with_parent, read, start};

use super::{GUEST_PARAMETER, PASSED, failure};

pub(super) const PROGRAM: &str = "qemu-system-x86_64";
const KVM: &str = "-accel kvm -cpu host -smp 2";
/// With `-icount`, the guest's clock advances by 1 ns per instruction, so the
/// timeouts of Kubernetes do not depend on the speed or load of the host.
const EMULATION: &str = "-accel tcg -cpu Westmere -icount shift=0";

/// Prints the guest's output until it reports success, powers off or times out.
pub(super) fn run(
    kernel: &Path,
    disk: &Path,
    console: &Path,
    timeout_minutes: u32,
    progress: &Progress,
) -> Result<(), ClusterError> {
    let (mode, options) = if has_kvm() {
        ("KVM", KVM)
    } else {
        ("software emulation", EMULATION)
    };
    progress.step(&format!("booting the guest with {mode}"));
    let mut qemu = start(command(kernel, disk, console).args(options.split(' ')))?;
    let (sender, lines) = mpsc::channel();
    if let Some(output) = qemu.stdout.take() {
        let mut output = BufReader::new(output).lines().map_while(Result::ok);
        std::thread::spawn(move || output.try_for_each(|line| sender.send(line)));
    }
    let deadline = Instant::now() + Duration::from_mins(timeout_minutes.into());
    let result = loop {
        match lines.recv_timeout(deadline.saturating_duration_since(Instant::now())) {
            Ok(line) => {
                progress.step(&format!("guest: {line}"));
                if line == PASSED {
                    break Ok(());
                }
            }
            Err(RecvTimeoutError::Timeout) => {
                break Err(format!(
                    "the guest did not finish within {timeout_minutes} min"
                ));
            }
            Err(RecvTimeoutError::Disconnected) => {
                break Err("the guest stopped before all checks had passed".to_owned());
            }
        }
    };
    // It may have exited already.
    let _ = qemu.kill();
    let _ = qemu.wait();
    result.map_err(|problem| failure(format!("{problem}; see {}", console.display())))
}

/// Some virtual machines have /dev/kvm without VT-x or AMD-V. A stock kernel hangs there.
fn has_kvm() -> bool {
    let cpu = read(Path::new("/proc/cpuinfo")).unwrap_or_default();
    cpu.split_whitespace()
        .any(|flag| matches!(flag, "vmx" | "svm"))
        && std::fs::File::options()
            .read(true)
            .write(true)
            .open("/dev/kvm")
            .is_ok()
}

fn command(kernel: &Path, disk: &Path, console: &Path) -> Command {
    let mut qemu = command_killed_with_parent(PROGRAM);
    qemu.args(["-nodefaults", "-no-reboot", "-m", "4G"])
        .args(["-nic", "none", "-display", "none"])
        .arg("-kernel")
        .arg(kernel.join("vmlinuz"))
        .arg("-initrd")
        .arg(kernel.join("initramfs"))
        .arg("-append")
        .arg(format!(
            "console=ttyS0 panic=-1 mitigations=off {GUEST_PARAMETER}"
        ))
        .arg("-drive")
        .arg(format!(
            "file={},if=virtio,format=raw,cache=unsafe",
            escape(disk)
        ))
        .arg("-serial")
        .arg(format!("file:{}", console.display()))
        .args(["-serial", "stdio"])
        .stdin(Stdio::null())
        .stdout(Stdio::piped());
    for (tag, path) in [
        ("usr", Path::new("/usr")),
        ("alternatives", Path::new("/etc/alternatives")),
        ("kernel", &kernel.join("usr")),
        ("cache", &cache_folder()),
    ] {
        qemu.arg("-virtfs").arg(format!(
            "local,path={},mount_tag={tag},readonly=on,security_model=none,multidevs=remap",
            escape(path)
        ));
    }
    qemu
}

/// QEMU separates options with commas.
fn escape(path: &Path) -> String {
    path.to_string_lossy().replace(',', ",,")
}
