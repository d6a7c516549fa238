# The settings of an object store, and the messages between its client and server.
FOLDERS += bucket/core
PURE += bucket/core
bucket/core_SRC := message.c settings.c
bucket/core_USES := tier/bucket.h
bucket/core_TESTS := test_bucket.c
bucket/core_CHECKS := bucket_*

# The texts of AWS: addresses, XML responses and profiles. The broker does not link their libraries.
FOLDERS += bucket/aws
PURE += bucket/aws
bucket/aws_SRC := profile.c s3_text.c
bucket/aws_USES := bucket/core record/json_tree.h
bucket/aws_LIBS := -lcurl -lexpat -linih
bucket/aws_TESTS := test_aws.c
bucket/aws_CHECKS := bucket_*

# Implements tier/bucket.h by passing requests to topicfs-bucket.
FOLDERS += bucket/client
bucket/client_SRC := client.c process.c transfer.c
bucket/client_USES := tier/bucket.h bucket/core io/beside.h io/priority.h
bucket/client_LIBS := -lpthread
bucket/client_CHECKS := bucket_*

# topicfs-bucket, which performs the requests on a directory or on S3.
FOLDERS += bucket/server
bucket/server_SRC := credentials.c directory.c http.c job.c roles.c s3.c s3_error.c sigv4.c
bucket/server_USES := tier/bucket.h bucket/aws bucket/core bucket/client/transfer.h io/bundle.h \
	io/priority.h
bucket/server_LIBS := -lcurl -lcrypto -lpthread
bucket/server_CHECKS := bucket_*
