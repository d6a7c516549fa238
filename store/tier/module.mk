# Tiered storage: the interface of an object store, the formats of its objects, and their reader.
FOLDERS += store/tier
PURE += store/tier
store/tier_SRC := cache.c cache_load.c cache_spill.c extent.c key.c manifest.c range.c reader.c \
	reader_ahead.c signs.c snapshot.c
store/tier_USES := lib/record store lib/disk
store/tier_LIBS := -lzstd
store/tier_TESTS := test_formats.c test_signs.c test_snapshot.c
store/tier_CHECKS := tier_restore tier_repair_sources tier_rules
