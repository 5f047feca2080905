//! The subset of HTTP/2 (RFC 9113) that the operator uses with an agent. Unlike a complete server,
//! it sends a heartbeat with one synchronous write, which matters with thousands of streams.
//!
//! Headers are not decoded, so the body identifies a request. The client's flow control windows
//! are assumed to stay open.

use std::collections::BTreeMap;

const PREFACE_BYTES: usize = 24;
const HEADER_BYTES: usize = 9;
const PAYLOAD_BYTES_MAX: usize = 16_384;

const DATA: u8 = 0;
const HEADERS: u8 = 1;
const SETTINGS: u8 = 4;
const PING: u8 = 6;
const WINDOW_UPDATE: u8 = 8;

const END_STREAM: u8 = 1;
const ACK: u8 = 1;
const END_HEADERS: u8 = 4;

/// `:status: 200` in the HPACK static table.
const STATUS_OK: u8 = 0x88;

/// A complete request.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Request {
    pub(crate) stream: u32,
    pub(crate) body: Vec<u8>,
}

/// Reassembles requests from the bytes of one connection.
#[derive(Debug, Default)]
pub(crate) struct Decoder {
    input: Vec<u8>,
    has_preface: bool,
    bodies: BTreeMap<u32, Vec<u8>>,
}

impl Decoder {
    /// Returns the requests that `bytes` completes, and appends control frames to `output`.
    pub(crate) fn receive(&mut self, bytes: &[u8], output: &mut Vec<u8>) -> Vec<Request> {
        let mut requests = Vec::new();
        self.input.extend_from_slice(bytes);
        if !self.has_preface {
            if self.input.len() < PREFACE_BYTES {
                return requests;
            }
            self.input.drain(..PREFACE_BYTES);
            self.has_preface = true;
            output.extend(frame(SETTINGS, 0, 0, &[]));
        }
        while let Some(header) = self.input.first_chunk::<HEADER_BYTES>() {
            let [high, middle, low, kind, flags, stream @ ..] = *header;
            let length = u32::from_be_bytes([0, high, middle, low]);
            let stream = u32::from_be_bytes(stream);
            let end = HEADER_BYTES + length as usize;
            let Some(payload) = self.input.get(HEADER_BYTES..end) else {
                break;
            };
            match kind {
                DATA if length > 0 => {
                    let body = self.bodies.entry(stream).or_default();
                    body.extend_from_slice(payload);
                    output.extend(frame(WINDOW_UPDATE, 0, 0, &length.to_be_bytes()));
                }
                SETTINGS if flags & ACK == 0 => output.extend(frame(SETTINGS, ACK, 0, &[])),
                PING if flags & ACK == 0 => output.extend(frame(PING, ACK, 0, payload)),
                _ => {}
            }
            if matches!(kind, DATA | HEADERS) && flags & END_STREAM != 0 {
                let body = self.bodies.remove(&stream).unwrap_or_default();
                requests.push(Request { stream, body });
            }
            self.input.drain(..end);
        }
        requests
    }
}

/// Starts a successful response.
pub(crate) fn headers(stream: u32) -> Vec<u8> {
    frame(HEADERS, END_HEADERS, stream, &[STATUS_OK])
}

/// Continues a response.
pub(crate) fn data(stream: u32, body: &[u8]) -> Vec<u8> {
    let mut frames = Vec::new();
    for chunk in body.chunks(PAYLOAD_BYTES_MAX) {
        frames.append(&mut frame(DATA, 0, stream, chunk));
    }
    frames
}

/// A complete successful response.
pub(crate) fn response(stream: u32, body: &[u8]) -> Vec<u8> {
    let end = frame(DATA, END_STREAM, stream, &[]);
    [headers(stream), data(stream, body), end].concat()
}

fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    let [.., high, middle, low] = payload.len().to_be_bytes();
    let mut frame = Vec::with_capacity(HEADER_BYTES + payload.len());
    frame.extend_from_slice(&[high, middle, low, kind, flags]);
    frame.extend_from_slice(&stream.to_be_bytes());
    frame.extend_from_slice(payload);
    frame
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reassembles_requests_from_single_bytes() {
        let long = vec![b'x'; PAYLOAD_BYTES_MAX + 1];
        let input = [
            b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec(),
            frame(SETTINGS, 0, 0, &[]),
            frame(HEADERS, END_HEADERS | END_STREAM, 1, &[0x82]),
            response(3, &long),
        ];
        let mut decoder = Decoder::default();
        let mut output = Vec::new();
        let mut requests = Vec::new();
        for byte in input.concat() {
            requests.extend(decoder.receive(&[byte], &mut output));
        }
        let expected = [(1, Vec::new()), (3, long)].map(|(stream, body)| Request { stream, body });
        assert_eq!(requests, expected);
        let settings = [frame(SETTINGS, 0, 0, &[]), frame(SETTINGS, ACK, 0, &[])];
        assert!(output.starts_with(&settings.concat()));
    }
}
