# TLS connections and logins. The certificates and tokens are reloaded when their files change.
FOLDERS += programs/security
programs/security_SRC := backoff.c certificate.c client_ca.c directory.c jwt.c link.c logins.c \
	name_map.c policy.c principal.c provider.c rewrite.c scram.c secrets.c \
	verifiers.c
programs/security_USES := lib/record shared/client raft/metadata/access raft/metadata/catalog.h \
	lib/protocol/place.h lib/net/cert_file.h lib/io/bundle.h lib/io/thread.h
programs/security_LIBS := -lgnutls -ljose -ljansson -lcurl -lpthread
programs/security_TESTS := test_backoff.c test_scram.c
programs/security_CHECKS := users_logins oidc_*

# The filter language of topicfs-http.
FOLDERS += programs/http/filter
programs/http/filter_SRC := filter_match.c filter_parse.c
programs/http/filter_USES := shared/client programs/http/limits.h lib/record/json_scan.h \
	lib/schema/decimal.h
programs/http/filter_CHECKS := http_filter*

# topicfs-http, with the console in console/.
FOLDERS += programs/http
programs/http_SRC := asset.c message.c route.c admin/cluster.c admin/operations.c admin/settings.c \
	admin/topic.c admin/trash_calls.c consume/broadcast.c consume/consume.c consume/event_id.c \
	consume/feed.c consume/follow.c consume/follow_events.c consume/follow_range.c \
	consume/key.c consume/offsets.c consume/tail.c consume/values.c groups/committed.c \
	groups/group.c groups/group_change.c groups/group_list.c groups/member.c groups/queue.c \
	groups/redrive.c publish/append.c publish/lane.c publish/producer.c publish/publish.c \
	publish/repeat.c server/admission.c server/conns.c server/encoding.c server/files.c \
	server/guard.c server/once.c server/server.c server/upgrade.c server/wire.c
programs/http_USES := lib/record shared/client programs/security programs/http/filter \
	lib/net/address.h lib/io/thread.h lib/io/bundle.h raft/metadata/topic_config.h \
	shared/mirror/link_settings.h lib/protocol
programs/http_LIBS := -lmicrohttpd -lz -lpthread
# Compiled into asset.o.
http_ASSETS := openapi.json console/api.js console/broker.js console/browse.js \
	console/chart.js console/dialog.js console/diff.js console/dom.js console/export.js \
	console/format.js console/group.js console/groups.js console/icon.svg console/index.html \
	console/json.js console/letters.js console/main.js console/moves.js console/overview.js \
	console/keys.js console/problems.js \
	console/publish.js console/record.js console/records.js console/redrive.js \
	console/samples.js console/schemas.js console/search.js console/searchform.js \
	console/settings.js console/signin.js \
	console/style.css console/tabs.js console/topic.js console/topics.js \
	console/transactions.js console/trash.js console/value.js \
	console/access.js console/acls.js console/quotas.js console/users.js \
	console/backup.js console/clicks.js console/login.js \
	console/link.js console/linkcommands.js console/links.js console/linktables.js
programs/http_CHECKS := http_publish http_users console_groups console_records http_consume \
	http_group http_joined

# Its endpoints for the schema registry.
FOLDERS += programs/http/registry
programs/http/registry_SRC := registry.c registry_change.c registry_config.c \
	registry_sent.c
programs/http/registry_USES := lib/record shared/client programs/http
programs/http/registry_CHECKS := schemas_*

# Its endpoints for users, ACLs and quotas.
FOLDERS += programs/http/access
programs/http/access_SRC := acl_calls.c quota_calls.c sign_in.c table.c user_calls.c
programs/http/access_USES := lib/record shared/client programs/security programs/http \
	raft/metadata/access
programs/http/access_CHECKS := access_http

# Its endpoints for links.
FOLDERS += programs/http/links
programs/http/links_SRC := link_calls.c link_command.c link_status.c
programs/http/links_USES := shared/client programs/http
programs/http/links_CHECKS := http_links

# The frames that topicfs-kafka relays to the broker, and the conversion of their batches.
FOLDERS += programs/kafka/relay
programs/kafka/relay_SRC := batches.c frame.c relay.c
programs/kafka/relay_USES := lib/record lib/protocol programs/kafka/limits.h
programs/kafka/relay_TESTS := test_batches.c test_relay.c
programs/kafka/relay_CHECKS := kafka_summaries

# topicfs-kafka.
FOLDERS += programs/kafka
programs/kafka_SRC := account.c call.c conn.c conns.c login.c loop.c nodes.c route.c server.c \
	sessions.c uplink.c workers.c
programs/kafka_USES := lib/record lib/protocol lib/quota shared/client programs/security \
	programs/kafka lib/io/bundle.h lib/net/address.h
programs/kafka_LIBS := -lpthread
programs/kafka_TESTS := test_workers.c
programs/kafka_CHECKS := kafka_share_users kafka_users kafka_delayed_commit

# topicfs: its main(), and small subcommands such as top, bench, cert and reload.
FOLDERS += programs/cli
programs/cli_SRC := backup.c batch.c bench.c cert.c child.c child_errors.c file.c find_mount.c \
	health.c init.c init_files.c init_hosts.c once.c outage.c pipe.c pipe_command.c \
	pipe_commit.c pipe_input.c pipe_setup.c prepare_stop.c reach.c reload.c retry.c sandbox.c \
	sandbox_keeper.c terminal.c top.c top_stats.c work.c work_commit.c work_job.c work_queue.c \
	work_run.c
programs/cli_USES := lib/record lib/protocol lib/io/beside.h lib/net daemon/config shared/client \
	daemon/process fusefs/session.h shared/bridge lib/io/bundle.h
programs/cli_CHECKS := queue_late_accept work_once pipe_filters init_input
