# Tiered storage: the interface of an object store, and the formats of its objects.
FOLDERS += tier
PURE += tier
tier_SRC := extent.c key.c manifest.c range.c
tier_USES := record store
tier_LIBS := -lzstd
