//! A server's system time zone, which the binary log names only as `SYSTEM`. It comes from `TZ` or
//! `/etc/localtime`, and MySQL reports only an ambiguous abbreviation, so its offsets are measured.

use mysql_async::{Conn, prelude::Queryable};
use serde::{Deserialize, Serialize};

/// No zone has kept an offset for a shorter time.
const SAMPLE_INTERVAL_SECONDS: usize = 3 * 24 * 3600;

/// The Unix time from which each UTC offset applies, in seconds, over the range of TIMESTAMP.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SystemTimeZone(Vec<(i32, i32)>);

impl SystemTimeZone {
    /// Samples the offset, then bisects all intervals in which it changes.
    pub(super) async fn read(connection: &mut Conn) -> Result<Self, mysql_async::Error> {
        connection.query_drop(super::SESSION_SETTINGS).await?;
        let times = (0..i32::MAX).step_by(SAMPLE_INTERVAL_SECONDS);
        let mut samples = measure(connection, times.chain([i32::MAX]).collect()).await?;
        loop {
            let changes = samples.windows(2).filter(|pair| pair[0].1 != pair[1].1);
            let wide = changes.filter(|pair| pair[1].0 - pair[0].0 > 1);
            let middles: Vec<i32> = wide.map(|pair| pair[0].0.midpoint(pair[1].0)).collect();
            if middles.is_empty() {
                samples.dedup_by_key(|(_, offset)| *offset);
                return Ok(Self(samples));
            }
            samples.extend(measure(connection, middles).await?);
            samples.sort_unstable();
        }
    }

    /// Encodes the zone as a version 1 TZif file (RFC 8536), which `TZ` can name. Returns `None` if
    /// it has no offset or more than the format allows.
    pub(crate) fn to_tzif(&self) -> Option<Vec<u8>> {
        const ABBREVIATION: &[u8] = b"SRC\0";
        let ((_, initial), transitions) = self.0.split_first()?;
        let mut offsets = vec![*initial];
        let mut times = Vec::new();
        let mut indexes = Vec::new();
        for (time, offset) in transitions {
            if !offsets.contains(offset) {
                offsets.push(*offset);
            }
            times.extend(time.to_be_bytes());
            indexes.push(u8::try_from(offsets.iter().position(|it| it == offset)?).ok()?);
        }
        let mut file = b"TZif".to_vec();
        // The version, reserved bytes, and the counts of indicators and leap seconds.
        file.extend([0; 28]);
        for count in [indexes.len(), offsets.len(), ABBREVIATION.len()] {
            file.extend(u32::try_from(count).ok()?.to_be_bytes());
        }
        file.extend(times.into_iter().chain(indexes));
        for offset in offsets {
            file.extend(offset.to_be_bytes().into_iter().chain([0, 0]));
        }
        file.extend(ABBREVIATION);
        Some(file)
    }
}

async fn measure(
    connection: &mut Conn,
    times: Vec<i32>,
) -> Result<Vec<(i32, i32)>, mysql_async::Error> {
    let statement = format!(
        "SELECT t, TIMESTAMPDIFF(SECOND, '1970-01-01', FROM_UNIXTIME(t)) - t \
         FROM JSON_TABLE('{times:?}', '$[*]' COLUMNS (t BIGINT PATH '$')) AS times"
    );
    let mut samples: Vec<(i32, i32)> = connection.query(statement).await?;
    samples.sort_unstable();
    Ok(samples)
}
