#!/usr/bin/env python3
# flags: alone timeout=850 long=hosts-mixed
# Even unsynced data survives if one of five hosts fails, or if its volume is mounted again.
from hosts_faults import MINORITY, remount
from hosts_scenario import ALL_WORKLOADS, scenario

with scenario(ALL_WORKLOADS, broker_cnt=5) as s:
    s.inject([remount, *MINORITY, remount], durations_s=(1, 4, 7, 13))
