"""The Raft consensus algorithm, modelled on etcd-io/raft and free of I/O."""
