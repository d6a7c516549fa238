#!/usr/bin/env python3
# flags: slow timeout=240
# All hosts of a young cluster lose power under load. Synced records, transactions and commits
# survive, an unsynced record does not, and no broker reports corruption. A mount that outlives the
# brokers does not claim to have synced a commit from before the cut.
from hosts_scenario import *

with scenario([Appends, Transactions, Commits]) as s:
    client = s.site.client
    os.mkdir(client.path("groups/late"))
    with opened(client.path("groups/late/commit"), os.O_WRONLY) as fd:
        wait_until(lambda: attempt(os.write, fd, b"counter 0 1\n") == "ok", RECOVERY_S)
        s.lose_unsynced_record()
        assert_errno("EHOSTUNREACH", os.fsync, fd)
        wait_until(lambda: attempt(os.write, fd, b"counter 0 1\n") == attempt(os.fsync, fd) == "ok",
                   RECOVERY_S, "a repeated commit is synced")
