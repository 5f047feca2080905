//! Expands the rules in `grammar/` to random SQL.
//!
//! A rule is `name: alternative | alternative`, continued on indented lines. Lines that start with
//! `#` are comments. Placeholders can be nested, as in `${${a}.value}`.
//!
//! | Placeholder | Result |
//! |---|---|
//! | `${name}` | The variable's value, or else a random alternative of the rule |
//! | `${a=name}` | Nothing; stores the result of `${name}` in the variable `a` |
//! | `${list>name}` | `${name}` once for each alternative of `list`, which is in the variable `it` |
//! | `${id}` | The next integer |

use std::{collections::BTreeMap, io};

/// The alternatives of each rule.
pub(crate) struct Grammar(BTreeMap<String, Vec<String>>);

impl Grammar {
    pub(crate) fn parse(text: &str) -> io::Result<Self> {
        let lines = text.lines().filter(|it| !it.trim_start().starts_with('#'));
        let mut joined = String::new();
        for line in lines {
            joined.push(if line.starts_with(' ') { ' ' } else { '\n' });
            joined.push_str(line.trim());
        }
        let mut rules = BTreeMap::new();
        for rule in joined.lines().filter(|it| !it.is_empty()) {
            let (name, body) = rule.split_once(':').ok_or_else(|| invalid("rule", rule))?;
            let alternatives = body.split_terminator(" | ").map(|it| it.trim().to_owned());
            let replaced = rules.insert(name.to_owned(), alternatives.collect());
            if replaced.is_some() {
                return Err(invalid("second rule named", name));
            }
        }
        Ok(Self(rules))
    }

    fn alternatives(&self, name: &str) -> io::Result<&[String]> {
        let rule = self.0.get(name).map(Vec::as_slice);
        rule.ok_or_else(|| invalid("name", name))
    }
}

fn invalid(what: &str, text: &str) -> io::Error {
    io::Error::other(format!("invalid {what} {text:?} in the grammar"))
}

/// The state of one seed's expansion.
pub(crate) struct Expander<'a> {
    grammar: &'a Grammar,
    random: fastrand::Rng,
    variables: BTreeMap<String, String>,
    last_id: u32,
}

impl<'a> Expander<'a> {
    pub(crate) fn new(grammar: &'a Grammar, seed: u64) -> Self {
        Self {
            grammar,
            random: fastrand::Rng::with_seed(seed),
            variables: BTreeMap::from([("seed".to_owned(), seed.to_string())]),
            last_id: 0,
        }
    }

    pub(crate) fn set(&mut self, variable: &str, value: &str) -> Option<String> {
        self.variables.insert(variable.to_owned(), value.to_owned())
    }

    /// Returns the result of the placeholder `${name}`.
    pub(crate) fn resolve(&mut self, name: &str) -> io::Result<String> {
        if let Some((variable, name)) = name.split_once('=') {
            let value = self.resolve(name)?;
            self.set(variable, &value);
            Ok(String::new())
        } else if let Some((list, name)) = name.split_once('>') {
            let mut results = Vec::new();
            for item in self.grammar.alternatives(list)? {
                let outer = self.set("it", item);
                results.push(self.resolve(name)?);
                self.set("it", &outer.unwrap_or_default());
            }
            Ok(results.join(" "))
        } else if name == "id" {
            self.last_id += 1;
            Ok(self.last_id.to_string())
        } else if let Some(value) = self.variables.get(name) {
            Ok(value.clone())
        } else {
            let chosen = self.random.choice(self.grammar.alternatives(name)?);
            self.expand(chosen.map_or("", String::as_str))
        }
    }

    fn expand(&mut self, template: &str) -> io::Result<String> {
        // `open` has the offsets in `text` at which the unfinished placeholders start.
        let mut text = String::new();
        let mut open = Vec::new();
        let mut characters = template.chars().peekable();
        while let Some(character) = characters.next() {
            if character == '$' && characters.next_if_eq(&'{').is_some() {
                open.push(text.len());
            } else if let Some(start) = open.pop_if(|_| character == '}') {
                let name = text.split_off(start);
                text.push_str(&self.resolve(&name)?);
            } else {
                text.push(character);
            }
        }
        if open.is_empty() {
            Ok(text)
        } else {
            Err(invalid("placeholder in", template))
        }
    }
}
