#!/usr/bin/env python3
# A broker that has lost its data directory warns that the store has another cluster's backup.
import shutil

from backups import OPTIONS, STORE, TIERED, has_backup, text_of
from t import *

os.mkdir(STORE)
with Broker(*OPTIONS) as broker:
    make_topic("t", 1, *TIERED)
    append("t/0", b"one\n")
    wait_until(lambda: has_backup(1))
    broker.restart()
    wait_until(lambda: text_of(LOG).count("connected to") == 2)
assert "another cluster" not in text_of(LOG)

shutil.rmtree(DATA)
with Broker(*OPTIONS):
    wait_until(lambda: errors_lines("remote.storage.url: .* backup of another cluster"))
    assert "topicfs restore" in text_of(LOG)
