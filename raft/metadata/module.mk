# The state machine that Raft replicates: topics, brokers, placement and settings.
FOLDERS += raft/metadata
PURE += raft/metadata
raft/metadata_SRC := balance.c broker_overrides.c catalog.c group_config.c metadata.c \
	metadata_audit.c metadata_audit_record.c metadata_balance.c metadata_check.c \
	metadata_cmd.c metadata_contract.c metadata_fields.c metadata_forwarder.c metadata_jobs.c \
	metadata_kind.c metadata_overrides.c metadata_placement.c metadata_quota.c \
	metadata_registry.c metadata_replica.c metadata_rescue.c metadata_roles.c \
	metadata_snapshot.c metadata_snapshot_named.c metadata_subject.c metadata_tier.c \
	metadata_trash.c metadata_view.c setting.c setting_start.c topic_config.c upgrade.c \
	metadata_erasure.c
raft/metadata_USES := raft/core store/tier/extent.h lib/record/json_text.h raft/metadata/access \
	raft/metadata/audit lib/quota raft/metadata/versions/table.h raft/metadata/links \
	lib/record/erased.h
raft/metadata_TESTS := test_balance.c test_group_config.c test_metadata.c test_metadata_audit.c \
	test_metadata_cluster.c test_metadata_group.c test_metadata_jobs.c test_metadata_old.c \
	test_metadata_overrides.c test_metadata_quota.c test_metadata_registry.c \
	test_metadata_replica.c test_metadata_rescue.c test_metadata_roles.c \
	test_metadata_subject.c test_metadata_tier.c test_metadata_trash.c test_placement.c \
	test_setting.c test_topic_config.c test_metadata_erasure.c
raft/metadata_CHECKS := topic_config cluster_relay known survivor_rules tiered quorum_rules

# Its links and mirrors.
FOLDERS += raft/metadata/links
PURE += raft/metadata/links
raft/metadata/links_SRC := metadata_demotion.c metadata_link.c metadata_link_codec.c \
	metadata_mirror.c
raft/metadata/links_TESTS := test_metadata_link.c
raft/metadata/links_USES := raft/metadata
raft/metadata/links_CHECKS := link_files mirror_reverse mirrors

# Users, ACLs and quotas.
FOLDERS += raft/metadata/access
PURE += raft/metadata/access
raft/metadata/access_SRC := frozen.c \
	access.c acl_binding.c acl_text.c acls.c quota_text.c quotas.c removed.c \
	scope.c user_change.c users.c
raft/metadata/access_USES := raft/metadata/catalog.h lib/quota
raft/metadata/access_TESTS := test_acls.c test_quotas.c test_removed.c test_users.c
raft/metadata/access_CHECKS := acl_rules acl_indirect

# The outbox of audit records, and the command that manages it.
FOLDERS += raft/metadata/audit
PURE += raft/metadata/audit
raft/metadata/audit_SRC := audit.c outbox.c
raft/metadata/audit_CHECKS := audit*

# The table of every versioned feature, with the wire version that introduced it.
FOLDERS += raft/metadata/versions
PURE += raft/metadata/versions
raft/metadata/versions_SRC := versions.c
raft/metadata/versions_USES := raft/metadata lib/quota
raft/metadata/versions_TESTS := test_versions.c
raft/metadata/versions_CHECKS := cluster_finalize
