#!/usr/bin/env python3
# flags: slow timeout=120
"""Neither a future timestamp nor a trickle of records keeps uploaded records on the local disk."""
from backups import *
from t import *


def trickle():
    append("quiet/0", b"x\n")
    return local_start(DATA, "quiet") > 0


os.mkdir(STORE)
with Broker(*OPTIONS):
    make_topic("future", 1, *TIERED, "local.retention.ms=50")
    append("future/0.json", b'{"value":"early","timestamp":%d}\n' % (time.time() * 1000 + 3e10))
    for first in 0, 10:
        append("future/0", lines(first, 10))
    wait_until(lambda: local_start(DATA, "future") == 21, 30, "eviction")
    assert_eq(b"early\n" + lines(0, 20), read("future/0"))

    make_topic("quiet", 1, "remote.storage.enable=true", "local.retention.ms=500")
    wait_until(trickle, 30, "eviction")
    assert_eq(b"x\n", read("quiet/0@0..1"))
