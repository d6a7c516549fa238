# Shared by several tests, and linked into each one that uses it.
testlib_SRC := $(addprefix tests/lib/, fuzz.c part.c seeds.c tracedisk.c)
# Reuses large blocks that the sanitizer would map again (tests/lib/blockpool.h).
pool_SRC := tests/lib/blockpool.c
other_SRC += $(pool_SRC)
