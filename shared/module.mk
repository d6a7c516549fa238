# The interface between the broker and the file layer, and the types that both front ends share.
FOLDERS += shared/backend
shared/backend_SRC := view.c view_position.c
shared/backend_USES := lib/quota lib/record replication/part.h
shared/backend_CHECKS := test_view consume_seek group_seek

# The processes and users behind requests.
FOLDERS += shared/callers
shared/callers_SRC := caller.c labels.c session_process.c
shared/callers_USES := lib/protocol/thin.h
shared/callers_CHECKS := group_access mode_checks thin_*

# How gateways and commands use the broker's files through its socket.
FOLDERS += shared/client
shared/client_SRC := getent.c budget.c cgroup.c liveness.c mux.c reporter.c \
	connect.c endpoint.c listeners.c local_peer.c mount.c tunnel.c \
	mount_socket.c program.c refusal.c secret_file.c shares.c text.c usage.c user.c
shared/client_USES := lib/record lib/protocol lib/quota lib/io/thread.h lib/io/transfer.h \
	lib/io/bundle.h lib/net/address.h
shared/client_TESTS := test_cgroup.c test_refusal.c test_text.c
shared/client_CHECKS := http_publish kafka_topics gateway_hung_broker shares_connections \
	gateway_mount_*

# A thin client's connection to the HTTP gateways. It loads libcurl at run time.
FOLDERS += shared/bridge
shared/bridge_SRC := bridge.c dial.c libcurl.c login.c transport.c url.c
shared/bridge_USES := lib/protocol lib/record lib/net shared/client lib/io/bundle.h \
	lib/io/thread.h
shared/bridge_LIBS := -lssl -lcrypto -lpthread
shared/bridge_CHECKS := thin_*

# The settings of an object store, and the messages between its client and server.
FOLDERS += shared/bucket
PURE += shared/bucket
shared/bucket_SRC := message.c settings.c
shared/bucket_USES := store/tier/bucket.h
shared/bucket_TESTS := test_bucket.c
shared/bucket_CHECKS := bucket_*

# The settings of a link, and the messages between a broker and topicfs-mirror.
FOLDERS += shared/mirror
PURE += shared/mirror
shared/mirror_SRC := link_settings.c mirror_message.c name_filter.c
shared/mirror_USES := raft/metadata/setting.h raft/metadata/topic_config.h
shared/mirror_TESTS := test_link_settings.c
shared/mirror_CHECKS := mirror_copy
