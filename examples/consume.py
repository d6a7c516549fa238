#!/usr/bin/env python3
"""A consumer of all partitions of a topic, with poll(2): one process, no threads, no busy waiting.

    examples/consume.py mnt/topics/dpkg                      new records, until Ctrl-C
    examples/consume.py mnt/topics/dpkg --from earliest      all of them, then new ones
    examples/consume.py mnt/topics/dpkg --from -10 --count 5 the last ten of each; ends after 5

Each line of output is partition, offset, key and value. What retention removed before it was read
is told once, and so is a topic that was deleted and made anew; then it goes on. Without a broker it
ends with a failure. Needs: Python's standard library.
"""

import argparse
import errno
import json
import os
import select
import signal
import sys
import time

LOOK_S = 2  # So often it looks for new partitions.


class Partition:
    """A non-blocking stream of one partition."""

    def __init__(self, path):
        self.path = path
        self.cut = b""  # The begin of a line whose end was not there yet.

    def open(self, position):
        self.fd = os.open(f"{self.path}@{position}.json", os.O_RDONLY | os.O_NONBLOCK)
        return self.fd

    def read_records(self):
        """What is there now, as decoded objects; none where the stream has nothing yet."""
        try:
            data = os.read(self.fd, 1 << 20)
        except BlockingIOError:
            return
        *lines, self.cut = (self.cut + data).split(b"\n")
        for line in lines:
            yield json.loads(line)


def read_topic(topic, position):
    """The records of all partitions, for ever; of those that are added later from their start."""
    poller = select.poll()
    partitions = {}
    look_at = 0

    def look(position):
        known = {p.path for p in partitions.values()}
        for name in sorted((n for n in os.listdir(topic) if n.isdigit()), key=int):
            p = Partition(os.path.join(topic, name))
            if p.path not in known:
                fd = p.open(position)
                partitions[fd] = p
                poller.register(fd, select.POLLIN)

    while True:
        if time.monotonic() >= look_at:
            look("earliest" if look_at else position)
            look_at = time.monotonic() + LOOK_S
        for fd, _ in poller.poll(LOOK_S * 1000):
            try:
                yield from partitions[fd].read_records()
            except OSError as e:
                if e.errno not in (errno.ESTALE, errno.ENODEV):
                    raise
                p = partitions[fd]
                p.cut = b""
                print(f"{p.path}: records were removed before they were read", file=sys.stderr)
                # A stream that retention overtook goes on by itself, at the oldest record.
                if e.errno == errno.ENODEV:  # The topic was deleted.
                    poller.unregister(fd)
                    os.close(fd)
                    del partitions[fd]
                    if not os.path.exists(topic):
                        time.sleep(2)  # It may be made anew in a moment.
                    look("earliest")


def main():
    p = argparse.ArgumentParser()
    p.add_argument("topic")
    p.add_argument("--from", dest="position", default="latest", metavar="POSITION",
                   help="earliest, latest (default), an offset, -N, or an RFC 3339 time")
    p.add_argument("--count", type=int, default=-1, help="end after so many records")
    args = p.parse_args()
    signal.signal(signal.SIGPIPE, signal.SIG_DFL)  # `consume.py … | head` ends in silence.
    left = args.count
    if not left:
        return
    for r in read_topic(args.topic, args.position):
        print(r["partition"], r["offset"], r["key"], r["value"], flush=True)
        left -= 1
        if not left:
            return


if __name__ == "__main__":
    try:
        main()
    except KeyboardInterrupt:
        sys.exit(130)
    except OSError as e:
        sys.exit(f"consume.py: {e} (see the errors file in the mount)")
