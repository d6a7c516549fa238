# Programs that mount cases run alongside the binary.
mount_SRC := $(addprefix tests/mount/, traced.c simulated.c newer.c gated.c aborting.c \
	bucket_tool.c settings_page.c hosts/drive.c)
other_SRC += $(mount_SRC)
