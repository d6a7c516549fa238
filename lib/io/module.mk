# The real disk: system calls, io_uring and the thread pool.
FOLDERS += lib/io
lib/io_SRC := beside.c bundle.c disk.c machine.c mount_id.c own.c page_cache.c pool.c priority.c \
	reclaim.c ring.c route.c sender.c transfer.c writeback.c writer.c
lib/io_USES := lib/disk
lib/io_LIBS := -luring -lpthread
lib/io_TESTS := test_io_disk.c test_large_pages.c test_overlay.c test_pool.c test_reclaim.c \
	test_route.c
lib/io_CHECKS := restart_killed service_descriptors
