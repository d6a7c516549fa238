# Consensus.
FOLDERS += raft/core
PURE += raft/core
raft/core_SRC := raft.c raft_feed.c raft_lead.c raft_log.c
raft/core_TESTS := test_raft.c test_raft_scenarios.c
raft/core_CHECKS := cluster_relay model_raft known cluster
