# Consensus.
FOLDERS += raft
PURE += raft
raft_SRC := raft.c raft_feed.c raft_lead.c raft_log.c
raft_TESTS := test_raft.c test_raft_scenarios.c
raft_CHECKS := cluster_relay model_raft known cluster
