# Kafka's request encoding, and the protocol of the broker's socket.
FOLDERS += lib/protocol
PURE += lib/protocol
lib/protocol_SRC := api.c call.c error.c files.c group_label.c group_list.c \
	group_settings.c lag.c \
	offset_list.c place.c report.c roaming.c share_ticket.c socket.c spares.c stream.c \
	text_file.c thin.c websocket.c
lib/protocol_USES := lib/quota lib/record
lib/protocol_CHECKS := kafka_versions socket_*
