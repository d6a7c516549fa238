# Connections between brokers: frames, TCP and TLS.
FOLDERS += lib/net
lib/net_SRC := address.c cert.c cert_scope.c conn.c digest.c frame.c resolver.c tcp.c \
	tcp_contact.c cert_file.c tcp_names.c tls.c
lib/net_USES := lib/io/sender.h lib/io/thread.h
lib/net_LIBS := -lssl -lcrypto
lib/net_TESTS := test_address.c test_contact.c test_frame.c test_greeting.c test_tcp.c \
	test_tcp_threads.c
lib/net_CHECKS := cluster_relay cluster_net
