#!/usr/bin/env python3
# flags: follower remote thin
# A mapping of a partition has every byte, even if later segments are closed, compressed or not in
# the page cache, and even if the reader receives signals during its page faults.
import glob
import mmap

from t import *


def evict():
    """Drops all segments but the first from the page cache."""
    for name in glob.glob(glob.escape(DATA) + "*/*-0/0*"):
        if int(os.path.basename(name).split(".")[0]):
            with contextlib.suppress(FileNotFoundError), opened(name, os.O_RDONLY) as fd:
                os.fsync(fd)
                os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)


def is_mapped_whole(name, advice):
    signal.signal(signal.SIGALRM, lambda *_: None)
    with opened(topic(name + "/0"), os.O_RDONLY) as fd, \
            mmap.mmap(fd, 0, mmap.MAP_PRIVATE, mmap.PROT_READ) as m:
        m.madvise(advice)
        signal.setitimer(signal.ITIMER_REAL, 0.0001, 0.0001)
        got = m[:]
        signal.setitimer(signal.ITIMER_REAL, 0)
    return got == b"".join(CHUNKS)


CHUNKS = [b"".join(b"%d\n" % (i * 100000 + k) for k in range(2500)) for i in range(1, 13)]

with Broker("--set", "log.retention.check.interval.ms=20") as broker:
    make_topic("plain", 1, "segment.bytes=20000")
    make_topic("packed", 1, "segment.bytes=20000", "compression.type=zstd")
    for chunk in CHUNKS:
        append("plain/0", chunk)
        append("packed/0", chunk)
    # MADV_RANDOM turns readahead off: each fault is then a request that a signal can interrupt.
    for advice in mmap.MADV_NORMAL, mmap.MADV_RANDOM:
        broker.restart()
        for name in "plain", "packed":
            with opened(topic(name + "/0"), os.O_RDONLY) as fd:
                os.read(fd, 1)
            evict()
            with Child(is_mapped_whole, name, advice) as child:
                assert child.result(), (name, advice)
