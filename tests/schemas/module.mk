other_SRC += tests/schemas/suite.c tests/schemas/convert.c
