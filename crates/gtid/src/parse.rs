//! Parses GTIDs like MySQL: case-insensitively, allowing whitespace between tokens and empty items
//! between commas.
//!
//! Unlike MySQL, it rejects reversed intervals and a UUID or tag without numbers. Treating those as
//! empty could lead to a wrong failover decision.

use crate::error::{Expected, ParseError};
use crate::intervals::{Interval, Intervals, NUMBER_MAX, NUMBER_MIN};
use crate::tag::Tag;
use crate::uuid::{TEXT_LENGTH, Uuid};
use std::collections::BTreeMap;

type Source = (Uuid, Option<Tag>);

pub(crate) struct Parser<'t> {
    text: &'t str,
    position: usize,
}

impl<'t> Parser<'t> {
    pub(crate) fn new(text: &'t str) -> Self {
        Self { text, position: 0 }
    }

    pub(crate) fn position(&self) -> usize {
        self.position
    }

    pub(crate) fn at_end(&self) -> bool {
        self.peek().is_none()
    }

    pub(crate) fn at_tag(&self) -> bool {
        self.peek().is_some_and(Tag::is_start_byte)
    }

    fn peek(&self) -> Option<u8> {
        self.text.as_bytes().get(self.position).copied()
    }

    fn consume(&mut self, expected: u8) -> bool {
        let matched = self.peek() == Some(expected);
        self.position += usize::from(matched);
        matched
    }

    pub(crate) fn skip_whitespace(&mut self) {
        while matches!(
            self.peek(),
            Some(b' ' | b'\t' | b'\n' | b'\r' | 0x0b | 0x0c)
        ) {
            self.position += 1;
        }
    }

    /// Consumes matching bytes. Predicates match only ASCII, so the slice is valid UTF-8.
    fn consume_while(&mut self, predicate: fn(u8) -> bool) -> &'t str {
        let start = self.position;
        while self.peek().is_some_and(predicate) {
            self.position += 1;
        }
        self.text.get(start..self.position).unwrap_or_default()
    }

    pub(crate) fn parse_uuid(&mut self) -> Result<Uuid, ParseError> {
        let start = self.position;
        let end = self.text.len().min(start.saturating_add(TEXT_LENGTH));
        // If the slice splits a multi-byte character, the input is not a UUID.
        let text = self.text.get(start..end).ok_or(Expected::Uuid.at(start))?;
        let uuid = text.parse().map_err(|error| offset_error(error, start))?;
        self.position = end;
        self.skip_whitespace();
        Ok(uuid)
    }

    pub(crate) fn expect_colon(&mut self) -> Result<(), ParseError> {
        if !self.consume(b':') {
            return Err(Expected::Colon.at(self.position));
        }
        self.skip_whitespace();
        Ok(())
    }

    pub(crate) fn parse_tag(&mut self) -> Result<Tag, ParseError> {
        let start = self.position;
        let tag = self
            .consume_while(Tag::is_continuation_byte)
            .parse()
            .map_err(|error| offset_error(error, start))?;
        self.skip_whitespace();
        Ok(tag)
    }

    pub(crate) fn parse_number(&mut self) -> Result<u64, ParseError> {
        let start = self.position;
        let number = self
            .consume_while(|byte| byte.is_ascii_digit())
            .parse::<u64>();
        match number {
            Ok(number) if (NUMBER_MIN..=NUMBER_MAX).contains(&number) => Ok(number),
            Ok(_) | Err(_) => Err(Expected::Number.at(start)),
        }
    }

    fn parse_interval(&mut self) -> Result<Interval, ParseError> {
        let start = self.position;
        let first = self.parse_number()?;
        self.skip_whitespace();
        let mut last = first;
        if self.consume(b'-') {
            self.skip_whitespace();
            last = self.parse_number()?;
            self.skip_whitespace();
        }
        Interval::new(first, last).ok_or(Expected::OrderedInterval.at(start))
    }

    pub(crate) fn parse_set(mut self) -> Result<BTreeMap<Source, Intervals>, ParseError> {
        let mut unsorted: BTreeMap<Source, Vec<Interval>> = BTreeMap::new();
        loop {
            self.skip_whitespace();
            while self.consume(b',') {
                self.skip_whitespace();
            }
            if self.at_end() {
                break;
            }
            self.parse_uuid_set(&mut unsorted)?;
            if !self.at_end() && self.peek() != Some(b',') {
                return Err(Expected::CommaOrEnd.at(self.position));
            }
        }
        Ok(unsorted
            .into_iter()
            .map(|(source, intervals)| (source, Intervals::from_unsorted(intervals)))
            .collect())
    }

    /// Parses `uuid:1-3:5:blue:1-2`. A tag applies to the intervals after it.
    fn parse_uuid_set(
        &mut self,
        into: &mut BTreeMap<Source, Vec<Interval>>,
    ) -> Result<(), ParseError> {
        let uuid = self.parse_uuid()?;
        let mut tag = None;
        loop {
            self.expect_colon()?;
            if self.at_tag() {
                tag = Some(self.parse_tag()?);
                self.expect_colon()?;
                if self.at_tag() {
                    return Err(Expected::NumberOfTag.at(self.position));
                }
            } else if !self.peek().is_some_and(|byte| byte.is_ascii_digit()) {
                return Err(Expected::TagOrNumber.at(self.position));
            }
            let interval = self.parse_interval()?;
            into.entry((uuid, tag.clone())).or_default().push(interval);
            if self.peek() != Some(b':') {
                return Ok(());
            }
        }
    }
}

fn offset_error(error: ParseError, offset: usize) -> ParseError {
    error.expected.at(error.position.saturating_add(offset))
}
