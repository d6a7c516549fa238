# The real disk: system calls, io_uring and the thread pool.
FOLDERS += io
io_SRC := beside.c bundle.c disk.c machine.c mount_id.c own.c pool.c priority.c reclaim.c \
	ring.c sender.c writeback.c writer.c
io_USES := store/disk
io_LIBS := -luring -lpthread
io_TESTS := test_io_disk.c test_large_pages.c test_overlay.c test_pool.c test_reclaim.c
io_CHECKS := restart_killed service_descriptors
