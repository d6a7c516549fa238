# Connections between brokers: frames, TCP and TLS.
FOLDERS += net
net_SRC := address.c cert.c cert_scope.c conn.c digest.c frame.c resolver.c tcp.c tcp_contact.c \
	cert_file.c tcp_names.c tls.c
net_USES := io/sender.h io/thread.h
net_LIBS := -lssl -lcrypto
net_TESTS := test_address.c test_contact.c test_frame.c test_greeting.c test_tcp.c \
	test_tcp_threads.c
net_CHECKS := cluster_relay cluster_net
