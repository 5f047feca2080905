//! Finds stored programs that read the row counts of their caller's previous statement. Moving a
//! session replaces those counts, and a proxy cannot see that a statement will read them.

/// Each function, and the statements that set its result.
const COUNTS: [(&str, &[&str]); 2] = [
    ("found_rows", &["select", "execute", "call"]),
    (
        "row_count",
        &[
            "select", "execute", "call", "insert", "replace", "update", "delete",
        ],
    ),
];

/// Whether a count is read in a branch in which no statement has set it.
pub(super) fn reads_callers_counts(tokens: &[&str]) -> bool {
    COUNTS.iter().any(|(function, setters)| {
        let mut flow = Flow::default();
        tokens.split(|token| *token == ";").any(|statement| {
            let simple = flow.enter(statement);
            let has = |word: &str| simple.contains(&word);
            let is_read = |pair: &[&str]| {
                (pair[1] == "(" && pair[0].trim_matches(['`', '"']) == *function)
                    || (pair[1] == *function && has("diagnostics"))
            };
            let reads = !flow.is_set && statement.windows(2).any(is_read);
            // A cursor or handler runs later, and REPLACE and INSERT are also functions.
            let sets = |pair: &[&str]| setters.contains(&pair[0]) && pair[1] != "(";
            let opens = *function == "found_rows" && matches!(simple, ["open", _]);
            flow.is_set |= opens || (!has("declare") && simple.windows(2).any(sets));
            reads
        })
    })
}

/// Whether a count has been set on every path to a statement. It ignores `LEAVE` and errors.
#[derive(Default)]
struct Flow {
    is_set: bool,
    blocks: Vec<Block>,
}

struct Block {
    was_set_before: bool,
    is_set_in_earlier_branches: bool,
    may_be_skipped: bool,
}

impl Flow {
    /// Follows the flow control at the start of `tokens`, and returns the rest.
    fn enter<'a>(&mut self, mut tokens: &'a [&'a str]) -> &'a [&'a str] {
        loop {
            let last: &str = match tokens {
                [_, ":", ..] => ":",
                [word @ ("begin" | "loop" | "repeat" | "else" | "end"), ..] => word,
                ["if" | "case" | "elseif" | "when", ..] => "then",
                ["while", ..] => "do",
                ["until", ..] => "end",
                ["declare", _, "handler", ..] => "begin",
                _ => return tokens,
            };
            let Some(end) = tokens.iter().position(|token| *token == last) else {
                return tokens;
            };
            if last != ":" {
                self.follow(tokens[0]);
            }
            tokens = if last == "end" {
                &[]
            } else {
                &tokens[end + 1..]
            };
        }
    }

    fn follow(&mut self, keyword: &str) {
        match keyword {
            "else" | "elseif" | "when" => {
                if let Some(block) = self.blocks.last_mut() {
                    block.is_set_in_earlier_branches &= self.is_set;
                    block.may_be_skipped &= keyword != "else";
                    self.is_set = block.was_set_before;
                }
            }
            "end" | "until" => {
                if let Some(block) = self.blocks.pop() {
                    self.is_set &= block.is_set_in_earlier_branches && !block.may_be_skipped;
                    self.is_set |= block.was_set_before;
                }
            }
            // A CASE without a matching branch fails.
            _ => self.blocks.push(Block {
                was_set_before: self.is_set,
                is_set_in_earlier_branches: true,
                may_be_skipped: matches!(keyword, "if" | "while" | "declare"),
            }),
        }
    }
}

#[cfg(test)]
mod tests {
    use syntax::sql::tokens;

    use super::*;

    #[test]
    fn only_a_count_that_the_program_has_not_set_belongs_to_its_caller() {
        for (body, expected) in [
            ("RETURN found_rows /**/ ()", true),
            (
                "INSERT INTO log (a, b, c, d) VALUES (1, 2, 3, ROW_COUNT())",
                true,
            ),
            (
                "BEGIN DECLARE n INT; GET DIAGNOSTICS n = ROW_COUNT; END",
                true,
            ),
            (
                "BEGIN DECLARE c CURSOR FOR SELECT 1; RETURN ROW_COUNT(); END",
                true,
            ),
            (
                "BEGIN SET a = REPLACE(a, 1, 2); RETURN ROW_COUNT(); END",
                true,
            ),
            ("BEGIN DELETE FROM t; SELECT FOUND_ROWS(); END", true),
            ("BEGIN UPDATE t SET a = 1; SELECT ROW_COUNT(); END", false),
            ("SELECT row_count, found_rows FROM t", false),
            ("RETURN CONCAT('it''s ', ROW_COUNT())", true),
            ("RETURN CONCAT('it''s # ', `ROW_COUNT`())", true),
            ("BEGIN OPEN c; SELECT FOUND_ROWS() INTO n; END", false),
            ("BEGIN SET n = ABS(open); RETURN FOUND_ROWS(); END", true),
            ("IF a THEN CALL p; END IF; DO ROW_COUNT()", true),
            ("IF a THEN CALL p; ELSE DO ROW_COUNT(); END IF", true),
            (
                "IF a THEN CALL p; -- new row\n ELSE CALL q; END IF; DO ROW_COUNT()",
                false,
            ),
            ("l: REPEAT CALL p; UNTIL ROW_COUNT() = 0 END REPEAT", false),
            ("l: WHILE a DO CALL p; DO ROW_COUNT(); END WHILE", false),
            (
                "DECLARE EXIT HANDLER FOR 1 BEGIN DO 1; CALL p; END; DO ROW_COUNT()",
                true,
            ),
        ] {
            assert_eq!(
                reads_callers_counts(&tokens(&body.to_lowercase(), "").collect::<Vec<_>>()),
                expected,
                "{body}"
            );
        }
    }
}
