//! Models kubelets and nodes: the container lifecycle and power loss.

use katazuke_core::record::Ordinal;

use crate::event::Event;
use crate::kube::Pod;
use crate::world::Simulation;

impl Simulation {
    /// Creates a Pod, which its kubelet starts after a delay.
    pub(crate) fn create_pod(&mut self, ordinal: Ordinal, generation: u32) {
        if self.api.pods.contains_key(&ordinal) {
            return;
        }
        let claim = (ordinal, generation);
        if generation > 0 && !self.api.claims.contains(&claim) && self.volume_shortage().is_some() {
            return;
        }
        self.api.provisioning.prepared.remove(&claim);
        if self.api.claims.insert(claim) && generation > 0 {
            self.counters.increment("new volume generations");
        }
        let uid = format!("p{}", self.next_id());
        let pod = Pod {
            uid: uid.clone(),
            generation,
            revision: self.api.revision,
            unschedulable: self.is_cordoned(ordinal),
            role: None,
            deleting: false,
            killed: false,
            process: None,
        };
        self.api.pods.insert(ordinal, pod);
        let time = self.random_between(500, 2500);
        self.schedule(time, Event::PodStarts { ordinal, uid });
    }

    /// `new` is false for a container restart, which keeps the memory-backed volume.
    pub(crate) fn start_container(&mut self, ordinal: Ordinal, uid: &str, new: bool) {
        let Some(pod) = self.api.pods.get(&ordinal).filter(|pod| pod.uid == uid) else {
            return;
        };
        if pod.deleting && self.is_node_up(ordinal) {
            self.api.pods.remove(&ordinal);
            return;
        }
        if pod
            .process
            .is_some_and(|process| self.process(process).is_some())
        {
            return;
        }
        let generation = pod.generation;
        let former = pod.process.and_then(|process| self.processes.get(process));
        let boots = self.nodes.get(ordinal.0 as usize).map(|node| node.boots);
        let token = former
            .filter(|process| Some(process.boot) == boots)
            .map(|process| process.incarnation.clone())
            .filter(|_| !new);
        if !self.runs_containers(ordinal) || (pod.unschedulable && self.is_cordoned(ordinal)) {
            let uid = uid.to_owned();
            let time = 500;
            self.schedule(time, Event::PodStarts { ordinal, uid });
            return;
        }
        let incarnation = match token {
            Some(token) => token,
            None => format!("i{}", self.next_id()),
        };
        let process = self.start_process(ordinal, uid, generation, incarnation);
        if let Some(pod) = self.api.pods.get_mut(&ordinal) {
            pod.process = Some(process);
            pod.killed = false;
            if std::mem::take(&mut pod.unschedulable) {
                self.counters.increment("Pods kept away by a cordon");
            }
        }
        self.trace(|| format!("container of shop-{ordinal} started (Pod {uid})"));
    }

    /// A graceful deletion: SIGTERM to the container.
    pub(crate) fn delete_pod(&mut self, ordinal: Ordinal) {
        let now = self.now;
        let Some(pod) = self.api.pods.get_mut(&ordinal).filter(|pod| !pod.deleting) else {
            return;
        };
        pod.deleting = true;
        let process = pod.process;
        self.trace(|| format!("Pod of shop-{ordinal} is being deleted"));
        match process.filter(|process| self.process(*process).is_some()) {
            Some(process) => self.schedule(
                50,
                Event::Terminating {
                    process,
                    since: now,
                },
            ),
            None if self.is_node_up(ordinal) => {
                self.api.pods.remove(&ordinal);
            }
            None => {}
        }
    }

    /// The agent exits after SIGTERM. Unless its Pod is being deleted, the container is restarted.
    pub(crate) fn exit_container(&mut self, id: usize) {
        let ordinal = self.processes[id].ordinal;
        let pod = self.api.pods.get(&ordinal);
        if !pod.is_some_and(|pod| pod.process == Some(id) && !pod.deleting) {
            self.finish_pod_deletion(id);
            return;
        }
        self.counters
            .increment("agents that exited in a lasting Pod");
        self.trace(|| format!("the agent of shop-{ordinal} exited"));
        self.kill_mysqld(id);
        self.publish_state(id);
        self.close_streams(id);
        self.kill_process(id);
        self.restart_container(ordinal);
    }

    pub(crate) fn restart_container(&mut self, ordinal: Ordinal) {
        if let Some(uid) = self.api.pods.get(&ordinal).map(|pod| pod.uid.clone()) {
            let time = self.random_between(300, 3_000);
            self.schedule(time, Event::ContainerStarts { ordinal, uid });
        }
    }

    /// Removes the Pod object after the agent exits.
    fn finish_pod_deletion(&mut self, id: usize) {
        let Some(process) = self.process(id) else {
            return;
        };
        let ordinal = process.ordinal;
        let uid = process.pod.clone();
        self.kill_process(id);
        if self
            .api
            .pods
            .get(&ordinal)
            .is_some_and(|pod| pod.uid == uid)
        {
            self.api.pods.remove(&ordinal);
        }
        self.trace(|| format!("Pod {uid} of shop-{ordinal} was deleted"));
    }

    /// Removes the Pod object immediately, while its process keeps running.
    pub(crate) fn force_delete(&mut self, ordinal: Ordinal) {
        let Some(pod) = self.api.pods.remove(&ordinal) else {
            return;
        };
        self.counters.increment("Pods force-deleted");
        self.trace(|| format!("Pod of shop-{ordinal} is force-deleted"));
        if let Some(process) = pod.process {
            let time = self.random_between(0, 6_000);
            if self.rng.bool() {
                self.schedule(time, Event::KillProcess(process));
            } else {
                self.schedule(
                    50,
                    Event::Terminating {
                        process,
                        since: self.now,
                    },
                );
            }
        }
    }

    /// Loses all memory and unsynced data on the node.
    pub(crate) fn power_off_node(&mut self, ordinal: Ordinal, for_milliseconds: u64) {
        if !self.is_node_up(ordinal) {
            return;
        }
        self.trace(|| format!("the node of shop-{ordinal} loses power"));
        self.counters.increment("power lost");
        for id in 0..self.processes.len() {
            if self
                .process(id)
                .is_some_and(|process| process.ordinal == ordinal)
            {
                self.kill_process(id);
            }
        }
        let keys: Vec<_> = self
            .volumes
            .keys()
            .copied()
            .filter(|key| key.0 == ordinal)
            .collect();
        for key in keys {
            if let Some(volume) = self.volumes.get_mut(&key)
                && volume.lose_power(&mut self.rng)
            {
                self.counters.increment("unsynced relay logs lost");
            }
        }
        if let Some(node) = self.nodes.get_mut(ordinal.0 as usize) {
            node.up = false;
            node.is_shutting_down = false;
            node.boots += 1;
        }
        self.schedule(for_milliseconds, Event::NodeReturns(ordinal));
    }

    pub(crate) fn power_on_node(&mut self, ordinal: Ordinal) {
        if let Some(node) = self.nodes.get_mut(ordinal.0 as usize) {
            node.up = true;
        }
        self.trace(|| format!("the node of shop-{ordinal} restarted"));
        let Some(pod) = self.api.pods.get(&ordinal) else {
            return;
        };
        let uid = pod.uid.clone();
        let time = self.random_between(300, 2000);
        self.schedule(time, Event::PodStarts { ordinal, uid });
    }
}
