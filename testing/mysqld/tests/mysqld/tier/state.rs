//! Reads the state that an agent reports. The functions for one variant fail on the others.

use wire::{
    AgentState, DataDirState, MysqldExit, MysqldState, ReceiverState, ServerState, VolumeState,
};

#[track_caller]
pub fn server_of(state: &AgentState) -> ServerState {
    let MysqldState::Running { server } = &state.mysqld else {
        panic!("mysqld does not run: {:?}", state.mysqld)
    };
    (**server).clone()
}

#[track_caller]
pub fn exit_of(state: &AgentState) -> MysqldExit {
    let MysqldState::Gated { last_exit } = &state.mysqld else {
        panic!("mysqld has not exited: {:?}", state.mysqld)
    };
    last_exit.clone().expect("mysqld has never run")
}

#[track_caller]
pub fn data_of(state: &AgentState) -> DataDirState {
    let VolumeState::Data { on_disk } = &state.volume else {
        panic!("the volume has no data: {:?}", state.volume)
    };
    on_disk.clone()
}

pub fn is_receiver_connected(server: &ServerState) -> bool {
    let receiver = server.replication.as_ref().map(|it| it.receiver);
    receiver == Some(ReceiverState::Yes)
}

/// Whether the receiver was rejected because its account is locked.
pub fn is_locked_out(server: &ServerState) -> bool {
    server.replication.as_ref().is_some_and(|it| {
        let error = it.receiver_error.as_deref().unwrap_or_default();
        it.receiver == ReceiverState::Connecting && error.contains("locked")
    })
}
