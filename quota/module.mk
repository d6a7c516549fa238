# The enforcement of quotas: byte rates, amounts per user, and the memory budget.
FOLDERS += quota
PURE += quota
quota_SRC := limiter.c memory.c tally.c
quota_TESTS := test_limiter.c test_memory.c test_tally.c
quota_CHECKS := quota_* shares_connections
