//! Scanner tests using synthetic files and events captured from mysqld.

use std::io::Cursor;

use proptest::prelude::*;

use super::*;

const SOURCE: [u8; 16] = [0x11; 16];

pub(crate) fn event(kind: u8, flags: u8, body: &[u8]) -> Vec<u8> {
    let size = u32::try_from(HEADER_BYTES + body.len()).unwrap();
    let mut bytes = vec![0; 4];
    bytes.push(kind);
    bytes.extend(1_u32.to_le_bytes());
    bytes.extend(size.to_le_bytes());
    bytes.extend(0_u32.to_le_bytes());
    bytes.extend([flags, 0]);
    bytes.extend(body);
    bytes
}

pub(crate) fn gtid(number: u64) -> Vec<u8> {
    let mut body = vec![0];
    body.extend(SOURCE);
    body.extend(number.to_le_bytes());
    body.extend([0; 17]);
    event(kind::GTID, 0, &body)
}

pub(crate) fn query(text: &str) -> Vec<u8> {
    let mut body = vec![0; 8];
    body.extend([4, 0, 0, 3, 0]);
    body.extend([0; 3]);
    body.extend(b"shop\0");
    body.extend(text.as_bytes());
    body.extend([0xaa; 4]);
    event(kind::QUERY, 0, &body)
}

pub(crate) fn file(in_use: bool, events: &[Vec<u8>]) -> Vec<u8> {
    let mut bytes = MAGIC.to_vec();
    bytes.extend(event(kind::FORMAT_DESCRIPTION, u8::from(in_use), &[0; 80]));
    bytes.extend(events.concat());
    bytes
}

pub(crate) fn scan(bytes: &[u8]) -> BinlogScan {
    BinlogScan::from_file(Cursor::new(bytes)).unwrap()
}

pub(crate) fn gtid_set(text: &str) -> GtidSet {
    text.parse().unwrap()
}

/// A row transaction, a compressed one, a DDL, an XA one.
fn four_transactions() -> Vec<Vec<u8>> {
    vec![
        gtid(1),
        query("BEGIN"),
        event(19, 0, b"table map"),
        event(kind::XID, 0, &[0; 12]),
        gtid(2),
        event(kind::TRANSACTION_PAYLOAD, 0, &[0; 100]),
        gtid(3),
        query("CREATE TABLE t (id INT)"),
        gtid(4),
        query("XA START X'78',X'',1"),
        query("XA END X'78',X'',1"),
        event(kind::XA_PREPARE, 0, &[0; 16]),
    ]
}

#[test]
fn counts_all_transaction_types() {
    let bytes = file(true, &four_transactions());
    let scan = scan(&bytes);
    assert_eq!(
        scan.gtids,
        gtid_set("11111111-1111-1111-1111-111111111111:1-4")
    );
    assert!(scan.in_use && !scan.stopped);
    assert_eq!(scan.complete, bytes.len() as u64);
}

#[test]
fn detects_clean_shutdown_and_rejects_unreadable_files() {
    let stopped = scan(&file(false, &[event(kind::STOP, 0, &[])]));
    assert!(stopped.stopped && !stopped.in_use);
    assert!(matches!(
        BinlogScan::from_file(Cursor::new(MAGIC_ENCRYPTED)),
        Err(BinlogError::Encrypted)
    ));
    assert!(matches!(
        BinlogScan::from_file(Cursor::new(b"ABCD")),
        Err(BinlogError::NotABinlog)
    ));
    assert_eq!(scan(b""), BinlogScan::default(), "a new file is empty");
}

#[test]
fn partial_transaction_counts_once_completed() {
    let bytes = file(true, &four_transactions());
    let before_xid = MAGIC.len() + HEADER_BYTES + 80 + four_transactions()[..3].concat().len();
    let mut scan = scan(&bytes[..before_xid + 5]);
    assert!(scan.gtids.is_empty());
    assert_eq!(scan.complete, (MAGIC.len() + HEADER_BYTES + 80) as u64);
    scan.resume(Cursor::new(&bytes)).unwrap();
    assert_eq!(scan, self::scan(&bytes));
}

#[test]
fn rotation_and_shutdown_discard_partial_transaction() {
    for end in [event(kind::ROTATE, 0, &[0; 20]), event(kind::STOP, 0, &[])] {
        for partial in [gtid(1), [gtid(1), query("BEGIN")].concat()] {
            let relay = file(false, &[partial, end.clone()]);
            assert!(scan(&relay).gtids.is_empty());
        }
    }
}

#[test]
fn previous_gtids_are_read_with_and_without_tags() {
    let mut plain = 1_u64.to_le_bytes().to_vec();
    plain.extend(SOURCE);
    plain.extend(1_u64.to_le_bytes());
    plain.extend([1_u64.to_le_bytes(), 6_u64.to_le_bytes()].concat());
    let found = scan(&file(true, &[event(kind::PREVIOUS_GTIDS, 0, &plain)]));
    assert_eq!(
        found.previous,
        gtid_set("11111111-1111-1111-1111-111111111111:1-5")
    );

    let mut tagged = (1_u64 << 56 | 1 << 8 | 1).to_le_bytes().to_vec();
    tagged.extend(SOURCE);
    tagged.extend([4 << 1]);
    tagged.extend(b"blue");
    tagged.extend(1_u64.to_le_bytes());
    tagged.extend([1_u64.to_le_bytes(), 3_u64.to_le_bytes()].concat());
    let found = scan(&file(true, &[event(kind::PREVIOUS_GTIDS, 0, &tagged)]));
    assert_eq!(
        found.previous,
        gtid_set("11111111-1111-1111-1111-111111111111:blue:1-2")
    );
}

/// Written by mysqld 9.7.4 for `gtid_next='AUTOMATIC:blue'`.
pub(super) const TAGGED: &str = "8bdc0d6b2a01000000510000005300000000\
     00027400000202a90291035503f2b103f10322c503b1025604f1030000000204080608626c75650808\
     0a0c0c7fe4047f4284610610d1021283120bf2f3c699";
/// The Previous_gtids of the file after it.
const TAGGED_PREVIOUS: &str = "8bdc0d6b230100000075000000f400000080000102000000000001aae4d579\
     ecfc11f1ac2b02fc0000000100010000000000000001000000000000000200000000000000aae4d579ecfc11f1\
     ac2b02fc0000000108626c7565010000000000000001000000000000000300000000000000fe7c2eb4";

pub(super) fn decode_hex(hex: &str) -> Vec<u8> {
    let digits = hex.as_bytes().chunks(2);
    digits
        .map(|pair| u8::from_str_radix(std::str::from_utf8(pair).unwrap(), 16).unwrap())
        .collect()
}

#[test]
fn tagged_gtids_are_read_as_the_server_writes_them() {
    let events = [
        decode_hex(TAGGED_PREVIOUS),
        decode_hex(TAGGED),
        query("CREATE DATABASE f"),
    ];
    let found = scan(&file(true, &events));
    let uuid = "aae4d579-ecfc-11f1-ac2b-02fc00000001";
    assert_eq!(found.previous, gtid_set(&format!("{uuid}:1:blue:1-2")));
    assert_eq!(found.gtids, gtid_set(&format!("{uuid}:blue:2")));
}

#[test]
fn the_last_commit_is_that_of_the_given_servers() {
    let log = file(true, &[decode_hex(TAGGED), query("DROP TABLE t"), gtid(1)]);
    let last = |uuid| last_transaction::read_last_commit(Cursor::new(&log), &[uuid]);
    let expected: Gtid = "aae4d579-ecfc-11f1-ac2b-02fc00000001:blue:2"
        .parse()
        .unwrap();
    let (found, commit) = last(expected.uuid()).unwrap().unwrap();
    assert_eq!(
        (found, commit.original_microseconds),
        (expected, 1_796_070_539_461_860)
    );
    assert_eq!(last(gtid::Uuid::from_bytes([9; 16])).unwrap(), None);
    let without_time = last(gtid::Uuid::from_bytes(SOURCE));
    assert!(matches!(without_time, Err(BinlogError::Damaged { .. })));
}

#[test]
fn reports_gtid_order_up_to_interval_limit() {
    let source = "11111111-1111-1111-1111-111111111111";
    let ddl = |number| [gtid(number), query("CREATE TABLE t (id INT)")];
    let events: Vec<_> = [5, 6, 7, 2, 3, 9].into_iter().flat_map(ddl).collect();
    let intervals = |events: &[Vec<u8>]| {
        let intervals = scan(&file(true, events)).order.intervals();
        intervals.iter().map(GtidSet::to_string).collect::<Vec<_>>()
    };
    let expected = ["5-7", "2-3", "9"].map(|numbers| format!("{source}:{numbers}"));
    assert_eq!(intervals(&events), expected);
    let jumps = |count: u64| {
        (1..=count)
            .flat_map(|number| ddl(2 * number))
            .collect::<Vec<_>>()
    };
    assert_eq!(intervals(&jumps(MAX_INTERVALS as u64)).len(), MAX_INTERVALS);
    assert_eq!(intervals(&jumps(MAX_INTERVALS as u64 + 1)).len(), 0);
}

#[test]
fn resume_detects_cleared_flag_and_truncation() {
    let mut scan = scan(&file(true, &four_transactions()));
    let mut exit_status = four_transactions();
    exit_status.push(event(kind::STOP, 0, &[]));
    scan.resume(Cursor::new(file(false, &exit_status))).unwrap();
    assert!(!scan.in_use && scan.stopped);
    let cut = file(true, &four_transactions()[..6]);
    scan.resume(Cursor::new(&cut)).unwrap();
    assert_eq!(scan, self::scan(&cut));
}

proptest! {
    #[test]
    fn any_bytes_are_read_without_a_panic(bytes in proptest::collection::vec(any::<u8>(), 0..600)) {
        let mut file = MAGIC.to_vec();
        file.extend(bytes);
        let _ = BinlogScan::from_file(Cursor::new(&file));
    }

    #[test]
    fn scan_resumes_from_any_offset(cut in 0_usize..1000) {
        let bytes = file(true, &four_transactions());
        let cut = cut.min(bytes.len());
        let mut part = scan(&bytes[..cut]);
        prop_assert!(scan(&bytes).gtids.contains(&part.gtids));
        part.resume(Cursor::new(&bytes)).unwrap();
        prop_assert_eq!(part, scan(&bytes));
    }

    #[test]
    fn damaged_bytes_never_panic(at in 4_usize..700, value in any::<u8>()) {
        let mut bytes = file(true, &four_transactions());
        let at = at.min(bytes.len() - 1);
        bytes[at] = value;
        let _ = BinlogScan::from_file(Cursor::new(&bytes));
    }
}
