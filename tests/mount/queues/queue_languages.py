#!/usr/bin/env python3
# flags: slow timeout=400
# The producers and workers of the page "From your language" lose no job while the workers and the
# broker are killed at random. Each worker exits on SIGTERM, and leaves no lease.
from language_workers import check_languages
from t import *


def kill(victim: int) -> None:
    """Kills nothing, the serving process, or the whole broker with its mount."""
    if victim == 1:
        pid = broker.pid
        os.kill(pid, signal.SIGKILL)
        wait_until(lambda: broker.pid not in (pid, broker.process.pid))
    elif victim == 2:
        broker.kill()
        broker.start()


allow_log("was killed by signal 9")
with Broker("--set", "journal.bytes=1048576") as broker:
    check_languages(kill)
