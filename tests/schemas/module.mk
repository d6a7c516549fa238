other_SRC += tests/schemas/suite.c
