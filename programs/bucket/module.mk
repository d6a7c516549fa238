# The settings of an object store, and the messages between its client and server.
FOLDERS += programs/bucket/core
PURE += programs/bucket/core
programs/bucket/core_SRC := message.c settings.c
programs/bucket/core_USES := store/tier/bucket.h
programs/bucket/core_TESTS := test_bucket.c
programs/bucket/core_CHECKS := bucket_*

# The texts of AWS: addresses, XML responses and profiles. The broker does not link their libraries.
FOLDERS += programs/bucket/aws
PURE += programs/bucket/aws
programs/bucket/aws_SRC := profile.c s3_text.c
programs/bucket/aws_USES := programs/bucket/core lib/record/json_tree.h
programs/bucket/aws_LIBS := -lcurl -lexpat -linih
programs/bucket/aws_TESTS := test_aws.c
programs/bucket/aws_CHECKS := bucket_*

# Implements tier/bucket.h by passing requests to topicfs-bucket.
FOLDERS += programs/bucket/client
programs/bucket/client_SRC := client.c process.c
programs/bucket/client_USES := store/tier/bucket.h programs/bucket/core lib/io/beside.h \
	lib/io/priority.h lib/io/thread.h lib/io/transfer.h
programs/bucket/client_LIBS := -lpthread
programs/bucket/client_CHECKS := bucket_*

# topicfs-bucket, which performs the requests on a directory or on S3.
FOLDERS += programs/bucket/server
programs/bucket/server_SRC := credentials.c directory.c http.c job.c roles.c s3.c s3_error.c sigv4.c
programs/bucket/server_USES := store/tier/bucket.h programs/bucket/aws programs/bucket/core \
	lib/io/transfer.h lib/io/bundle.h lib/io/priority.h
programs/bucket/server_LIBS := -lcurl -lcrypto -lpthread
programs/bucket/server_CHECKS := bucket_*
