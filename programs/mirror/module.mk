# The Kafka client that reads a link's source.
FOLDERS += programs/mirror/source
PURE += programs/mirror/source
programs/mirror/source_SRC := convert.c explain.c layout.c sasl.c source.c source_ask.c \
	source_conn.c source_deliver.c source_fetch.c source_lane.c source_login.c source_pull.c \
	source_query.c
programs/mirror/source_USES := shared/mirror lib/protocol lib/record \
	raft/metadata/access/user_change.h lib/net/digest.h
programs/mirror/source_TESTS := test_convert.c
programs/mirror/source_CHECKS := mirror_copy mirror_client_mock mirrors mirror_storage

# topicfs-mirror, which runs that client on sockets, with TLS and HTTP.
FOLDERS += programs/mirror/server
programs/mirror/server_SRC := channel.c expiry.c secret.c secure.c web.c
programs/mirror/server_USES := shared/mirror programs/mirror/source/source.h lib/net \
	lib/record/json_tree.h lib/io/bundle.h lib/io/transfer.h
programs/mirror/server_LIBS := -lcurl -lssl -lcrypto -lpthread
programs/mirror/server_CHECKS := mirror_copy mirror_client_*
