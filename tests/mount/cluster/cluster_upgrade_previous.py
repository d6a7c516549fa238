#!/usr/bin/env python3
# A cluster of release 0.3.0 is upgraded, downgraded and upgraded again under load. It accepts
# key.index only after the upgrade is finalized.
import os
import runpy

runpy.run_path(os.environ["SOURCE"] + "/tests/mount/cluster/cluster_upgrade_release.py",
               {"UPGRADE_FROM": ("fd1a0434", 10, b"key.index=true\n")})
