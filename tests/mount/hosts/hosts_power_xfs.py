#!/usr/bin/env python3
# flags: alone timeout=850 long=hosts-power
# Synced data on XFS survives if one, most or all hosts lose power, at once or in turn.
from hosts_faults import LOSSY, power_one
from hosts_scenario import ALL_WORKLOADS, scenario

with scenario(ALL_WORKLOADS, file_system="xfs") as s:
    s.lose_unsynced_record()
    s.inject([*LOSSY, power_one, *LOSSY], durations_s=(0, 1, 4))
