# The settings of an object store, and the messages and texts that its client and server parse.
FOLDERS += bucket/core
PURE += bucket/core
bucket/core_SRC := message.c settings.c
bucket/core_USES := tier/bucket.h

# Implements tier/bucket.h by passing requests to topicfs-bucket.
FOLDERS += bucket/client
bucket/client_SRC := client.c process.c transfer.c
bucket/client_USES := tier/bucket.h bucket/core io/beside.h
bucket/client_LIBS := -lpthread

# topicfs-bucket, which performs the requests on a directory or on S3.
FOLDERS += bucket/server
bucket/server_SRC := directory.c job.c
bucket/server_USES := tier/bucket.h bucket/core bucket/client/transfer.h
bucket/server_LIBS := -lpthread
