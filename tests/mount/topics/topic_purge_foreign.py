#!/usr/bin/env python3
"""A purge removes every segment, even if a user has put directories among them."""

import glob
import os
import pathlib

from t import DATA, Broker, append, make_topic, run, topic, wait_until

# More directories than one request of the helper thread handles.
FOREIGN = {f"notes{i}" for i in range(300)}


def remaining():
    return {os.path.basename(path) for path in glob.glob(f"{glob.escape(DATA)}/t-0*/*")}


with Broker():
    make_topic("t")
    append("t/0", b"secret\n")
    os.mkdir(f"{DATA}/t-0/empty")
    for name in FOREIGN:
        os.mkdir(f"{DATA}/t-0/{name}")
        pathlib.Path(DATA, "t-0", name, "file").touch()
    os.rmdir(topic("t"))
    run("echo purge all > ../cluster/control")
    wait_until(lambda: remaining() == FOREIGN, 20, "only the foreign files remain")
