"""Runs a gateway alongside a broker. Used by web.py and clients.py."""
import re
import signal
import subprocess

import t
from t import CASE_DIR, LOG, MNT, READY_S, STOP_S, TOPICFS, assert_eq, fail, wait_until


def source_of(mount):
    """The options that point a gateway at the broker of this mount. A thin mount has no socket."""
    return ["--data", t.DATA] if t.IS_THIN and mount == MNT else ["--mount", mount]


class Beside:
    """Runs `topicfs NAME` on the test case's mount, on its own port. With mount=None, the options
    must name the broker."""

    def __init__(self, name, *options, listen="127.0.0.1:0", mount=MNT, binary=TOPICFS):
        self.name = name
        with open(LOG, "ab") as log:
            begin = log.tell()
            self.process = subprocess.Popen(
                [binary, name, *(source_of(mount) if mount else ()), "--listen", listen, *options],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd=CASE_DIR)
        self.port = wait_until(lambda: self._ready(begin), READY_S, f"topicfs {name} is ready")

    def _ready(self, begin):
        with open(LOG, "rb") as f:
            f.seek(begin)
            said = f.read().decode(errors="replace")
        found = re.search(rf"{self.name}: ready: .*:(\d+)/?\n", said)
        if not found and self.process.poll() is not None:
            fail(f"topicfs {self.name} ended: {said[-500:]}")
        return found and int(found[1])

    def stop(self):
        self.process.send_signal(signal.SIGTERM)
        try:
            assert_eq(0, self.process.wait(STOP_S), f"exit status of topicfs {self.name}")
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()
            fail(f"topicfs {self.name} did not end within {STOP_S} s")

    def kill(self):
        self.process.kill()
        self.process.wait()

    def __enter__(self):
        return self

    def __exit__(self, kind, value, trace):
        if kind is None:
            self.stop()
        else:
            self.kill()
