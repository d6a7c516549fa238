# The disk interface, and an in-memory overlay of it.
FOLDERS += lib/disk
PURE += lib/disk
lib/disk_SRC := disk.c overlay.c spool.c
lib/disk_CHECKS := verify_use
