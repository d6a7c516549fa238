# The metadata log on disk, and the code that drives Raft.
FOLDERS += raft/metalog
raft/metalog_SRC := metalog.c metalog_deleted.c quorum.c quorum_changes.c quorum_state.c
raft/metalog_USES := store raft/core raft/metadata
raft/metalog_CHECKS := topic_make cluster_relay test_metalog cluster known sweep_full
