# Programs that mount cases run alongside the binary.
mount_SRC := $(addprefix tests/mount/, traced.c simulated.c newer.c)
other_SRC += $(mount_SRC)
