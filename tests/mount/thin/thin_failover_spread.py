#!/usr/bin/env python3
# flags: slow timeout=120
"""The checks of thin_failover.py, in a cluster whose coordinators are spread."""

import os
import runpy

runpy.run_path(os.path.join(os.path.dirname(__file__), "thin_failover.py"), run_name="spread")
