//! Agent steps that complete after a short delay and are lost if the agent dies first.

use crate::world::Simulation;

impl Simulation {
    /// Marks the epoch for a shutdown, and reports that at once.
    pub(crate) fn report_shutdown(&mut self, id: usize) {
        self.notice_shutdown(id);
        self.publish_state(id);
    }

    /// Stops the receiver and only then replies, so that the reported GTID set is final.
    pub(crate) fn finish_fence(&mut self, id: usize, run: u64) {
        if self.running_server(id, run).is_none() {
            return;
        }
        if self.is_suspended(id) {
            // The fence times out and kills mysqld, which restarts with its receiver stopped.
            self.kill_mysqld(id);
            return;
        }
        let Some((server, _)) = self.server_and_data(id) else {
            return;
        };
        let Some(reply_to) = server.fencing.take() else {
            return;
        };
        server.stop_receiver();
        server.acks_on = false;
        self.trace(|| format!("shop-{} ran Fence v={}", reply_to.ordinal, reply_to.version));
        self.mark_applied(id, reply_to.version);
        self.send_reply(&reply_to, id);
    }
}
