# How gateways and commands use the broker's files through its socket.
FOLDERS += gateway/client
gateway/client_SRC := getent.c budget.c cgroup.c liveness.c mux.c reporter.c \
	address.c connect.c endpoint.c listeners.c local_peer.c mount.c tunnel.c \
	mount_socket.c program.c refusal.c secret_file.c shares.c text.c usage.c user.c
gateway/client_USES := record protocol quota io/bundle.h net/address.h
gateway/client_TESTS := test_cgroup.c
gateway/client_CHECKS := http_publish kafka_topics gateway_hung_broker shares_connections \
	gateway_mount_*

# A thin client's connection to the HTTP gateways.
FOLDERS += gateway/bridge
gateway/bridge_SRC := bridge.c dial.c login.c transport.c url.c
gateway/bridge_USES := protocol gateway/client io/bundle.h
gateway/bridge_LIBS := -lssl -lcrypto -lpthread
gateway/bridge_CHECKS := thin_*

# TLS connections and logins. The certificates and tokens are reloaded when their files change.
FOLDERS += gateway/security
gateway/security_SRC := backoff.c certificate.c client_ca.c directory.c jwt.c link.c logins.c \
	expiry.c name_map.c policy.c principal.c provider.c rewrite.c scram.c secrets.c \
	verifiers.c
gateway/security_USES := record gateway/client metadata/access metadata/catalog.h protocol/place.h \
	io/bundle.h
gateway/security_LIBS := -lgnutls -ljose -ljansson -lcurl -lpthread
gateway/security_TESTS := test_backoff.c test_scram.c
gateway/security_CHECKS := users_logins oidc_*

# The filter language of topicfs-http.
FOLDERS += gateway/http/filter
gateway/http/filter_SRC := filter_match.c filter_parse.c
gateway/http/filter_USES := gateway/client gateway/http/limits.h record/json_scan.h
gateway/http/filter_CHECKS := http_filter*

# topicfs-http, with the console in console/.
FOLDERS += gateway/http
gateway/http_SRC := admission.c append.c asset.c cluster.c committed.c conns.c consume.c \
	encoding.c errors.c event_id.c feed.c follow.c group.c group_change.c guard.c key.c \
	member.c message.c offsets.c operations.c producer.c publish.c queue.c route.c server.c \
	settings.c topic.c files.c trash_calls.c upgrade.c
gateway/http_USES := record gateway/client gateway/security gateway/http/filter \
	io/bundle.h metadata/topic_config.h mirror/core/link_settings.h protocol
gateway/http_LIBS := -lmicrohttpd -lz -lpthread
# Compiled into asset.o.
http_ASSETS := openapi.json console/api.js console/broker.js console/browse.js \
	console/chart.js console/dialog.js console/diff.js console/dom.js console/export.js \
	console/format.js console/group.js console/groups.js console/icon.svg console/index.html \
	console/json.js console/letters.js console/main.js console/moves.js console/overview.js \
	console/problems.js \
	console/publish.js console/record.js console/records.js console/redrive.js \
	console/samples.js console/schemas.js console/search.js console/searchform.js \
	console/settings.js console/signin.js \
	console/style.css console/tabs.js console/topic.js console/topics.js \
	console/transactions.js console/trash.js console/value.js \
	console/access.js console/acls.js console/quotas.js console/users.js \
	console/link.js console/linkcommands.js console/links.js console/linktables.js
gateway/http_CHECKS := http_publish http_users console_groups console_records http_consume \
	http_group http_joined

# Its endpoints for the schema registry.
FOLDERS += gateway/http/registry
gateway/http/registry_SRC := registry.c registry_change.c registry_config.c \
	registry_sent.c
gateway/http/registry_USES := record gateway/client gateway/http
gateway/http/registry_CHECKS := schemas_*

# Its endpoints for users, ACLs and quotas.
FOLDERS += gateway/http/access
gateway/http/access_SRC := acl_calls.c quota_calls.c sign_in.c table.c user_calls.c
gateway/http/access_USES := record gateway/client gateway/security gateway/http metadata/access
gateway/http/access_CHECKS := access_http

# Its endpoints for links.
FOLDERS += gateway/http/links
gateway/http/links_SRC := link_calls.c link_command.c link_status.c
gateway/http/links_USES := gateway/client gateway/http
gateway/http/links_CHECKS := http_links

# The frames that topicfs-kafka relays to the broker, and the conversion of their batches.
FOLDERS += gateway/kafka/relay
gateway/kafka/relay_SRC := batches.c frame.c relay.c
gateway/kafka/relay_USES := record protocol gateway/kafka/limits.h
gateway/kafka/relay_TESTS := test_batches.c test_relay.c
gateway/kafka/relay_CHECKS := kafka_summaries

# topicfs-kafka.
FOLDERS += gateway/kafka
gateway/kafka_SRC := account.c admin.c call.c conn.c conns.c error.c login.c loop.c nodes.c \
	route.c server.c topic.c topic_id.c unregister.c uplink.c workers.c
gateway/kafka_USES := record protocol quota gateway/client gateway/security gateway/kafka \
	io/bundle.h
gateway/kafka_LIBS := -lpthread
gateway/kafka_TESTS := test_error.c test_workers.c
gateway/kafka_CHECKS := kafka_share_users kafka_users kafka_delayed_commit

# Its share groups, which are the queues of the mount.
FOLDERS += gateway/kafka/share
gateway/kafka/share_SRC := acknowledge.c acquire.c session.c share_configs.c share_fetch.c \
	share_group.c share_offsets.c
gateway/kafka/share_USES := record protocol gateway/client gateway/kafka
gateway/kafka/share_CHECKS := kafka_share*
