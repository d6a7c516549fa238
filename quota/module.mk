# The enforcement of quotas: byte rates, and amounts per user.
FOLDERS += quota
PURE += quota
quota_SRC := limiter.c tally.c
quota_TESTS := test_limiter.c test_tally.c
