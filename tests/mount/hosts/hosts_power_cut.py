#!/usr/bin/env python3
# All hosts of a young cluster lose power under load. Synced records, transactions and commits
# survive, an unsynced record does not, and no broker reports corruption.
from hosts_scenario import Appends, Commits, Transactions, scenario

with scenario([Appends, Transactions, Commits]) as s:
    s.lose_unsynced_record()
