# Tiered storage: the interface of an object store, and the formats of its objects.
FOLDERS += tier
PURE += tier
tier_SRC := cache.c cache_load.c extent.c key.c manifest.c range.c reader.c
tier_USES := record store
tier_LIBS := -lzstd
tier_TESTS := test_formats.c
