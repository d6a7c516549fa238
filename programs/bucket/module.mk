# The texts of AWS: addresses, XML responses and profiles. The broker does not link their libraries.
FOLDERS += programs/bucket/aws
PURE += programs/bucket/aws
programs/bucket/aws_SRC := profile.c s3_text.c
programs/bucket/aws_USES := shared/bucket lib/record/json_tree.h
programs/bucket/aws_LIBS := -lcurl -lexpat -linih
programs/bucket/aws_TESTS := test_aws.c
programs/bucket/aws_CHECKS := bucket_*

# topicfs-bucket, which performs the requests on a directory or on S3.
FOLDERS += programs/bucket/server
programs/bucket/server_SRC := credentials.c directory.c http.c job.c roles.c s3.c s3_error.c sigv4.c
programs/bucket/server_USES := store/tier/bucket.h programs/bucket/aws shared/bucket \
	lib/io/transfer.h lib/io/bundle.h lib/io/priority.h
programs/bucket/server_LIBS := -lcurl -lcrypto -lpthread
programs/bucket/server_CHECKS := bucket_*
