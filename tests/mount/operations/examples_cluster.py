#!/usr/bin/env python3
# flags: slow timeout=120
# The cluster lifecycle example runs to completion, and no line that is written during it is
# rejected, lost or duplicated. If the example cannot start, it reports why instead of waiting.
from three import *

LIFE = [os.environ["SOURCE"] + "/examples/cluster.sh", CASE_DIR + "/life"]
PORTS = {"PORT": str(ports_in_a_row(4))}

said = run(*LIFE, cwd=CASE_DIR, limit_s=100, env=PORTS)
assert re.search(rb"^[1-9]\d* lines were written meanwhile", said, re.M), said
run(*LIFE, status=1, cwd=CASE_DIR, env=PORTS)
run(LIFE[0], CASE_DIR + "/other", status=1, cwd=CASE_DIR, env=PORTS | {"TOPICFS": "no-topicfs"})
