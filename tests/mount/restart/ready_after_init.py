#!/usr/bin/env python3
# The broker completes the FUSE handshake before it reports that it is ready. If it died during the
# handshake, programs would get ECONNREFUSED from the mount instead of ENOTCONN.
from t import *

CALLS = CASE_DIR + "/calls"
STRACE = ("strace", "-D", "-f", "-qq", "-y", "-s", "200", "-o", CALLS, "-e", "trace=write,writev")
# The leak checker needs ptrace too.
ENV = {"ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":detect_leaks=0"}

with Broker(env=ENV, under=STRACE):
    make_topic("t")
    with open(CALLS, encoding="utf-8") as f:
        calls = f.read()
    assert calls.index("</dev/fuse") < calls.index("broker: ready"), calls
