# Tiered storage: the interface of an object store, the formats of its objects, and their reader.
FOLDERS += tier
PURE += tier
tier_SRC := cache.c cache_load.c cache_spill.c extent.c key.c manifest.c range.c reader.c \
	reader_ahead.c signs.c snapshot.c
tier_USES := record store
tier_LIBS := -lzstd
tier_TESTS := test_formats.c test_signs.c test_snapshot.c
tier_CHECKS := tier_restore tier_repair_sources tier_rules
