other_SRC += $(addprefix tests/bench/, ref.c client.c client_wake.c client_group.c client_web.c \
	fill.c metadata.c)
other_SRC += tests/bench/slow_drive.c
$(B)/tests/bench/slow_drive.so: tests/bench/slow_drive.c $(B)/flags
	@mkdir -p "$(@D)"
	$(CC) $(CPPFLAGS) $(CFLAGS) -shared -fPIC -o $@ $<
