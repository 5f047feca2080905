//! The process that holds back the packets which `latency` sends to its queue.

use std::collections::VecDeque;
use std::io::{self, ErrorKind};
use std::time::{Duration, Instant};

use nfq::{Message, Queue, Verdict};

/// Typical of an intercontinental link.
const LATENCY: Duration = Duration::from_millis(100);
const QUEUE: u16 = 7;
/// The queue length; more than a node receives during one delay.
const PACKETS_MAX: u32 = 65_536;
/// Determines the accuracy of the delay.
const POLL_INTERVAL: Duration = Duration::from_millis(1);

/// Delays the queued packets of this network namespace. Runs until killed.
pub fn delay_packets() -> io::Result<()> {
    let mut queue = Queue::open()?;
    queue.bind(QUEUE)?;
    // Packet contents are not needed.
    queue.set_copy_range(QUEUE, 0)?;
    queue.set_queue_max_len(QUEUE, PACKETS_MAX)?;
    queue.set_nonblocking(true);
    // All wait equally long, so the first that came is the first that goes.
    let mut waiting: VecDeque<(Instant, Message)> = VecDeque::new();
    loop {
        match queue.recv() {
            Ok(packet) => waiting.push_back((Instant::now() + LATENCY, packet)),
            Err(error) if error.kind() == ErrorKind::WouldBlock => {
                std::thread::sleep(POLL_INTERVAL);
            }
            Err(error) => return Err(error),
        }
        while waiting.front().is_some_and(|(at, _)| *at <= Instant::now()) {
            if let Some((_, mut packet)) = waiting.pop_front() {
                packet.set_verdict(Verdict::Accept);
                queue.verdict(packet)?;
            }
        }
    }
}
