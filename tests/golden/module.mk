other_SRC += tests/golden/make_golden.c
