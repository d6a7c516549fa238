# Tiered storage: the interface of an object store, and the formats of its objects.
FOLDERS += tier
PURE += tier
tier_SRC :=
tier_USES := record store
