//! Runs the commands of docs/tutorial.md as written, and checks what the page says about them.
//!
//! Only kind is replaced. The local cluster stands in for `kind create` and `kind delete`, and
//! imports the archive of `kind load`. It pulls nothing, so its own MySQL 9.7 image gets the name of
//! the official one.

use std::path::{Path, PathBuf};
use std::process::{Child, Command};

use e2e::{Helm, require_fresh_cluster, standalone_kubectl, test_bed};
use testbed::harness::{MysqlClusterName, TestHarness, WaitOptions};
use testbed::host::{cargo_command, project_root, read, remove_folder, run, start, write};
use testbed::image::MYSQL;
use testbed::terminal::Terminal;

const OFFICIAL_IMAGE: &str = "docker.io/library/mysql:9.7";

#[test]
fn the_commands_of_the_tutorial_work_as_described() {
    require_fresh_cluster();
    // The artifacts of an earlier version would hide an outdated file name.
    remove_folder(&project_root().join("target/tutorial")).unwrap();
    let mut reader = Reader::default();
    let page = read(&project_root().join("docs/tutorial.md")).unwrap();
    for block in page.split("```").skip(1).step_by(2) {
        match block.split_once('\n').unwrap() {
            ("sh", commands) => commands.lines().for_each(|line| reader.enter(line)),
            ("yaml", text) => write(&reader.directory().join("shop.yaml"), text).unwrap(),
            (language, _) => panic!("a block in `{language}` cannot be checked"),
        }
    }

    let [after_failover, after_switchover] = &reader.new_primaries[..] else {
        panic!("expected two new primaries: {:?}", reader.new_primaries);
    };
    let status = reader.output_of("status shop");
    assert!(status.starts_with("shop in default: healthy"), "{status}");
    let row = reader.output_of("SELECT");
    assert!(has_line(row, &[after_failover, "teapot"]), "{row}");
    let fleet = reader.output_of("status -A");
    assert!(has_line(fleet, &["default/shop", "healthy"]), "{fleet}");
    assert_eq!(&primary(), after_switchover);
    let help = run(&mut reader.shell("kubectl katazuke dashboard --help")).unwrap();
    assert!(help.contains("kubectl katazuke dashboard"), "{help}");
}

/// The two terminals of someone who follows the page.
#[derive(Default)]
struct Reader {
    /// The `cd` and `export` commands so far, which are repeated before each later command.
    setup: String,
    /// Commands with their output.
    transcript: Vec<(String, String)>,
    watch: Option<Watch>,
    new_primaries: Vec<String>,
}

impl Reader {
    fn enter(&mut self, line: &str) {
        println!("$ {line}");
        let cluster = &test_bed().cluster;
        match line.split(' ').collect::<Vec<_>>()[..] {
            ["kind", "create", "cluster", ..] => cluster.tag_image(MYSQL, OFFICIAL_IMAGE).unwrap(),
            ["kind", "load", "image-archive", file, ..] => {
                cluster.import_image(&self.directory().join(file)).unwrap();
            }
            ["kind", "delete", "cluster", ..] => self.watch = None,
            ["cd" | "export", ..] => self.setup = format!("{}{line}\n", self.setup),
            [.., "--watch"] => self.watch = Some(Watch::start(self.shell(&format!("exec {line}")))),
            ["kubectl", "delete", "pod", ..] | ["kubectl", "katazuke", "switchover", ..] => {
                let old = primary();
                self.execute(line);
                let new = self.watch.as_ref().unwrap().wait_for_successor_of(&old);
                self.new_primaries.push(new);
            }
            _ => self.execute(line),
        }
    }

    fn execute(&mut self, line: &str) {
        let output = run(&mut self.shell(line)).unwrap();
        print!("{output}");
        self.transcript.push((line.to_owned(), output));
    }

    fn shell(&self, line: &str) -> Command {
        let tools = [Helm::V4.command(), standalone_kubectl()];
        let folder = |tool: &Command| Path::new(tool.get_program()).parent().unwrap().to_owned();
        let inherited = std::env::var_os("PATH").unwrap();
        let folders = tools.iter().map(folder);
        let path = std::env::join_paths(folders.chain(std::env::split_paths(&inherited)));
        let mut shell = Command::new("sh");
        shell
            .args(["-ec", &format!("{}{line}", self.setup)])
            .current_dir(project_root())
            .env("PATH", path.unwrap())
            .env("KUBECONFIG", test_bed().cluster.kubeconfig());
        // The variables that Cargo sets for a test would make it rebuild dependencies.
        for (name, value) in cargo_command().get_envs() {
            match value {
                Some(value) => shell.env(name, value),
                None => shell.env_remove(name),
            };
        }
        shell
    }

    fn directory(&self) -> PathBuf {
        run(&mut self.shell("pwd")).unwrap().trim_end().into()
    }

    fn output_of(&self, words: &str) -> &str {
        let found = self.transcript.iter().find(|(it, _)| it.contains(words));
        let (_, output) = found.unwrap_or_else(|| panic!("no command contains `{words}`"));
        output
    }
}

/// The command in the second terminal.
struct Watch {
    process: Child,
    output: tempfile::NamedTempFile,
}

impl Watch {
    fn start(mut command: Command) -> Self {
        let output = tempfile::NamedTempFile::new().unwrap();
        let process = start(command.stdout(output.reopen().unwrap())).unwrap();
        Self { process, output }
    }

    /// Waits until the last line shows `Healthy` and another primary, and returns that primary.
    fn wait_for_successor_of(&self, old: &str) -> String {
        let wait = WaitOptions {
            what: "the watch to show another primary and Healthy",
            seconds_max: 240,
        };
        let shown = |_: &TestHarness| {
            let text = read(self.output.path())?;
            let last = text.lines().last().unwrap_or_default();
            let new = primary();
            Ok((new != old && has_line(last, &[&new, "Healthy"])).then_some(new))
        };
        let result = test_bed().wait(&wait, &mut Terminal::new(), &shop(), shown);
        print!("{}", read(self.output.path()).unwrap());
        result.unwrap()
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        // It may have exited already.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

fn shop() -> MysqlClusterName {
    MysqlClusterName::new("default", "shop")
}

/// The primary's name, or an empty string while there is none.
fn primary() -> String {
    let snapshot = test_bed().snapshot(&shop()).unwrap().unwrap();
    snapshot.primary().unwrap_or_default().to_owned()
}

/// Whether one line has all `words`.
fn has_line(text: &str, words: &[&str]) -> bool {
    let has_word = |line: &str, word: &str| line.split_whitespace().any(|it| it == word);
    text.lines()
        .any(|line| words.iter().all(|word| has_word(line, word)))
}
