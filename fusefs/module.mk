# What every folder of the file layer may include.
fusefs_BELOW := lib/record replication/part.h replication/append/partition.h \
	replication/append/record_check.h replication/part_latency.h \
	replication/replica/part_role.h shared/backend shared/callers \
	replication/read/part_bytes.h replication/read/read_ctx.h

# Requests, names, open files and parked requests.
FOLDERS += fusefs
fusefs_SRC := attr.c errors.c file_memory.c file_ops.c fs.c fs_wire.c handle.c listing.c \
	lock.c mount.c node.c open_check.c ops.c ops_create.c ops_dir.c ops_file.c ops_name.c \
	redo.c request.c session_describe.c slots.c throttle.c trash.c tunnel.c \
	usage_file.c view_lookup.c
fusefs_USES := $(fusefs_BELOW) lib/protocol fusefs lib/quota
fusefs_LIBS := -lfuse3
fusefs_TESTS := test_errors.c test_fs_wire.c test_lock.c test_range_index.c \
	test_session_describe.c test_slots.c test_view.c
fusefs_CHECKS := produce_programs consume_programs names_forgotten cluster consume_poll \
	consume_waits control_split coordinators letters group_access mixed mode_checks \
	produce_large_pages relay_replays service_stopped slow_disk topic_internal turns \
	visibility_rules

# The transport for the kernel's requests: the mount, /dev/fuse and the sizes of inodes.
FOLDERS += fusefs/kernel
fusefs/kernel_SRC := inode_size.c kernel.c mount_point.c session.c splicer.c
fusefs/kernel_USES := $(fusefs_BELOW) fusefs
fusefs/kernel_CHECKS := produce_large_pages produce_programs consume_programs consume_splice \
	consume_poll relay_replays shell_tools

# The permission checks of the mount and the socket.
FOLDERS += fusefs/permission
fusefs/permission_SRC := permission.c recheck.c target.c viewer.c
fusefs/permission_USES := $(fusefs_BELOW) fusefs
fusefs/permission_CHECKS := acl_table mode_checks acl_rules link_files mixed key_permissions

# Files that accept records and schemas.
FOLDERS += fusefs/write
fusefs/write_SRC := access_file.c append_only.c batch.c close_sync.c conditional.c control_file.c \
	config_listing.c json_line.c lost_writes.c held_line.c last_line.c line_syntax.c produce.c \
	session_close.c producer_file.c rdwr.c refused.c schema_file.c schema_text.c
fusefs/write_USES := $(fusefs_BELOW) replication/keys/part_key_home.h replication/keys/part_keys.h \
	lib/protocol fusefs
fusefs/write_CHECKS := produce_programs control_pieces produce_tail produce_repeated turns \
	acl_rules cluster_acked_offset compact_table produce_answers produce_json_refused \
	produce_after_bad produce_cut produce_long refusal_tail relay_moved_state relay_replays \
	same_calls sync_default

# Files that return records and status.
FOLDERS += fusefs/read
fusefs/read_SRC := answer.c bytes_range.c consume.c gathered.c range.c \
	merge.c partition_file.c path_size.c \
	range_follow.c range_index.c range_seek.c reader.c reader_program.c session_command.c \
	range_size.c range_walk.c render.c text.c verifiers.c waiting.c window.c window_range.c \
	window_wire.c
fusefs/read_USES := $(fusefs_BELOW) fusefs
fusefs/read_CHECKS := retention_hole \
	consume_programs shell_tools range_size range_seek range_follow retention_stale \
	compact_end compact_holes consume_msg consume_poll consume_seek group_batches turns

# The files below topics/TOPIC/keys/ in the mount.
FOLDERS += fusefs/keys
fusefs/keys_SRC := key_dir.c key_feed.c key_list.c key_merge.c key_names.c key_prefix.c \
	key_syntax.c key_value.c key_writer.c
fusefs/keys_USES := $(fusefs_BELOW) replication/keys/part_keys.h replication/append/part_claim.h \
	lib/protocol/key_position.h fusefs
fusefs/keys_CHECKS := key_*

# The files below groups/ in the mount.
FOLDERS += fusefs/groups
fusefs/groups_SRC := group_files.c group_names.c join.c member.c member_lines.c member_span.c \
	member_state.c member_window.c peek.c redrive_file.c stream_commit.c stream_end.c \
	stream_name.c worker.c worker_render.c worker_roaming.c
fusefs/groups_TESTS := test_stream_name.c
fusefs/groups_USES := $(fusefs_BELOW) fusefs lib/protocol
fusefs/groups_CHECKS := group_streams queue_streams group_away group_batches \
	group_commit_modes group_ends group_large group_seek group_topics relay_moved_state \
	relay_replays

# The files below transactions/ in the mount.
FOLDERS += fusefs/transactions
fusefs/transactions_SRC := transaction_file.c transaction_errors.c transaction_guard.c \
	transaction_names.c
fusefs/transactions_USES := $(fusefs_BELOW) fusefs
fusefs/transactions_CHECKS := transaction_*

# The files below links/ in the mount.
FOLDERS += fusefs/links
fusefs/links_SRC := link_file.c link_names.c
fusefs/links_USES := $(fusefs_BELOW) fusefs
fusefs/links_CHECKS := link_files

# inotify events for new records.
FOLDERS += fusefs/watch
fusefs/watch_SRC := watch_events.c watch_ops.c watch_table.c
fusefs/watch_USES := $(fusefs_BELOW) fusefs
fusefs/watch_CHECKS := inotify_*

# Forwarding requests to another broker, and serving them there.
FOLDERS += fusefs/forward
fusefs/forward_SRC := guest.c guest_origin.c guest_scope.c remote.c remote_attr.c remote_ids.c \
	remote_members.c remote_reads.c remote_ops.c remote_shards.c remote_transaction.c \
	remote_workers.c
fusefs/forward_USES := $(fusefs_BELOW) fusefs
fusefs/forward_CHECKS := cluster_pieces cluster coordinators letters transaction_rules \
	transaction_names_kept

# File operations for the clients of the broker's socket.
FOLDERS += fusefs/socket
fusefs/socket_SRC := open_file.c path.c reader_resume.c roaming_file.c service.c thin_ops.c \
	thin_state.c
fusefs/socket_USES := $(fusefs_BELOW) lib/protocol fusefs
fusefs/socket_CHECKS := socket_* thin_resume thin_service

# The mount of a thin client.
FOLDERS += fusefs/thin
fusefs/thin_SRC := assume.c channel.c files.c listings.c locks.c loop.c names.c nodes.c \
	outage.c recover.c read_ahead.c removers.c unsynced.c watch.c
fusefs/thin_USES := $(fusefs_BELOW) lib/protocol fusefs
fusefs/thin_CHECKS := thin_*

# Open files that survive a restart of the broker.
FOLDERS += fusefs/restart
fusefs/restart_SRC := member_restart.c relay.c relay_held.c relay_ids.c resume.c \
	window_restart.c
fusefs/restart_USES := $(fusefs_BELOW) fusefs
fusefs/restart_CHECKS := cluster_relay queue_unclean_election relay_moments relay_replays \
	transaction_names_kept
