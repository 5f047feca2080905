//! Runs the commands of docs/tutorial.md as written, and checks what the page says about them.
//!
//! Docker and kind are replaced. A debug build stands in for `docker build`, and the local cluster
//! for kind.

use std::process::{Child, Command};

use e2e::{require_fresh_cluster, shell_in_checkout, substitute_official_mysql_image, test_bed};
use fixtures::code_blocks;
use testbed::harness::{MysqlClusterName, TestHarness, WaitOptions};
use testbed::host::{project_root, read, run, start, write};
use testbed::image::{BuildProfile, KATAZUKE, build_katazuke, load_katazuke};
use testbed::terminal::Terminal;

#[test]
fn the_commands_of_the_tutorial_work_as_described() {
    require_fresh_cluster();
    let mut reader = Reader::default();
    let page = read(&project_root().join("docs/tutorial.md")).unwrap();
    for block in code_blocks(&page) {
        match block {
            ("sh", commands) => commands.lines().for_each(|line| reader.enter(line)),
            ("yaml", text) => write(&project_root().join("target/shop.yaml"), text).unwrap(),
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
    let row = ["default/shop", "Notice", "3/3", "backups,"];
    assert!(has_line(fleet, &row), "{fleet}");
    assert_eq!(&primary(), after_switchover);
    let help = run(&mut reader.shell("kubectl katazuke dashboard --help")).unwrap();
    assert!(help.contains("kubectl katazuke dashboard"), "{help}");
}

/// The two terminals of someone who follows the page.
#[derive(Default)]
struct Reader {
    /// The `export` commands so far, which are repeated before each later command.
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
            ["docker", "build", "--file", file, "--tag", image, "."] => {
                assert!(project_root().join(file).is_file(), "{file} is missing");
                assert_eq!(image, KATAZUKE);
                build_katazuke(BuildProfile::Debug).unwrap();
            }
            ["kind", "create", "cluster", ..] => substitute_official_mysql_image(),
            ["kind", "load", "docker-image", image, ..] => {
                assert_eq!(image, KATAZUKE);
                load_katazuke(cluster, BuildProfile::Debug).unwrap();
            }
            ["kind", "delete", "cluster", ..] => self.watch = None,
            ["export", ..] => self.setup = format!("{}{line}\n", self.setup),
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
        shell_in_checkout(&format!("{}{line}", self.setup))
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
