# Kafka's request encoding, and the protocol of the broker's socket.
FOLDERS += protocol
PURE += protocol
protocol_SRC := api.c call.c error.c files.c group_file.c place.c socket.c stream.c
