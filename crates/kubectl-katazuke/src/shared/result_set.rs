//! Parses the output of `mysql --xml`, the only client format that distinguishes NULL from the
//! string 'NULL'. This is not a general XML parser.

use serde::Serialize;
use serde_json::{Map, Value};

#[derive(Debug, Serialize, PartialEq)]
pub(crate) struct ResultSet {
    pub(crate) statement: String,
    pub(crate) rows: Vec<Map<String, Value>>,
}

/// Returns the result sets in order, or `None` if the text is malformed.
pub(crate) fn parse_xml(text: &str) -> Option<Vec<ResultSet>> {
    let mut result_sets: Vec<ResultSet> = Vec::new();
    let mut rest = text;
    while let Some((_, after)) = rest.split_once('<') {
        let (tag, after) = split_tag(after)?;
        rest = after;
        let name = tag.split([' ', '\n']).next()?;
        match name {
            "resultset" => result_sets.push(ResultSet {
                statement: xml_attribute(tag, "statement")?.trim().to_owned(),
                rows: Vec::new(),
            }),
            "row" => result_sets.last_mut()?.rows.push(Map::new()),
            "field" => {
                let key = xml_attribute(tag, "name")?;
                let value = if tag.ends_with('/') {
                    Value::Null
                } else {
                    let (content, after) = rest.split_once("</field>")?;
                    rest = after;
                    Value::String(unescape_xml(content))
                };
                result_sets.last_mut()?.rows.last_mut()?.insert(key, value);
            }
            _ => {}
        }
    }
    Some(result_sets)
}

/// Splits at the first unquoted `>` into the tag and the remaining text.
fn split_tag(text: &str) -> Option<(&str, &str)> {
    let mut quoted = false;
    let end = text.find(|c: char| {
        quoted ^= c == '"';
        c == '>' && !quoted
    })?;
    Some((&text[..end], &text[end + 1..]))
}

fn xml_attribute(tag: &str, name: &str) -> Option<String> {
    let (_, after) = tag.split_once(&format!(" {name}=\""))?;
    Some(unescape_xml(after.split_once('"')?.0))
}

fn unescape_xml(text: &str) -> String {
    text.replace("&lt;", "<")
        .replace("&gt;", ">")
        .replace("&quot;", "\"")
        .replace("&amp;", "&")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn parses_rows_and_nulls() {
        let text = "<?xml version=\"1.0\"?>\n\n<resultset statement=\"SELECT 1 &lt; 2, NULL\n\" \
                    xmlns:xsi=\"urn:any\">\n  <row>\n\
                    \t<field name=\"1 &lt; 2\">1</field>\n\t<field name=\"a\" xsi:nil=\"true\" />\n\
                    \t<field name=\"b\">x &amp;lt; \"y\"</field>\n\t<field name=\"c\"></field>\n  </row>\n</resultset>\n";
        let read = serde_json::to_value(parse_xml(text).unwrap()).unwrap();
        let rows = json!([{"1 < 2": "1", "a": null, "b": "x &lt; \"y\"", "c": ""}]);
        assert_eq!(
            read,
            json!([{"statement": "SELECT 1 < 2, NULL", "rows": rows}])
        );
    }

    #[test]
    fn rejects_malformed_xml() {
        assert_eq!(parse_xml(""), Some(Vec::new()));
        assert_eq!(parse_xml("a < b"), None);
        assert_eq!(parse_xml("<field name=\"a\">1</field>"), None);
    }
}
