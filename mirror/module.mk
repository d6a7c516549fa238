# The settings of a link, and the messages between a broker and topicfs-mirror.
FOLDERS += mirror/core
PURE += mirror/core
mirror/core_SRC := link_settings.c mirror_message.c name_filter.c
mirror/core_USES := metadata/setting.h metadata/topic_config.h
mirror/core_TESTS := test_link_settings.c
mirror/core_CHECKS := mirror_copy

# The Kafka client that reads a link's source.
FOLDERS += mirror/source
PURE += mirror/source
mirror/source_SRC := convert.c explain.c layout.c sasl.c source.c source_ask.c source_conn.c \
	source_deliver.c source_fetch.c source_lane.c source_login.c source_pull.c source_query.c
mirror/source_USES := mirror/core protocol record metadata/access/user_change.h net/digest.h
mirror/source_TESTS := test_convert.c
mirror/source_CHECKS := mirror_copy mirror_client_mock mirrors mirror_storage

# topicfs-mirror, which runs that client on sockets, with TLS and HTTP.
FOLDERS += mirror/server
mirror/server_SRC := channel.c expiry.c secret.c secure.c web.c
mirror/server_USES := mirror/core mirror/source/source.h net/resolver.h record/json_tree.h \
	net/cert_file.h io/bundle.h
mirror/server_LIBS := -lcurl -lssl -lcrypto -lpthread
mirror/server_CHECKS := mirror_copy mirror_client_*
