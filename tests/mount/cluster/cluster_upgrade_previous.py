#!/usr/bin/env python3
# A cluster of release 0.4.0 is upgraded, downgraded and upgraded again under load. It accepts
# commit=shell only after the upgrade is finalized.
import os
import runpy

runpy.run_path(os.environ["SOURCE"] + "/tests/mount/cluster/cluster_upgrade_release.py",
               {"UPGRADE_FROM": ("47e0a9ce", 11, ("groups/g/config", b"commit=shell\n"))})
