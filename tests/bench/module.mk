other_SRC += $(addprefix tests/bench/, ref.c client.c client_wake.c client_group.c client_web.c \
	fill.c metadata.c)
