# The enforcement of quotas: byte rates, amounts per user, and the memory budget.
FOLDERS += lib/quota
PURE += lib/quota
lib/quota_SRC := limiter.c memory.c tally.c
lib/quota_TESTS := test_limiter.c test_memory.c test_tally.c
lib/quota_CHECKS := quota_* shares_connections
