//! Replicas with long statements, lock waits and large logs.
