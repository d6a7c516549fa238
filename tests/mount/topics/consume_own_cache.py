#!/usr/bin/env python3
"""On a file system that caches outside the page cache, as ZFS does, the broker prefetches each byte
once. A preloaded library reports that no page is ever resident."""
from t import *

SIZE = 8 << 20
SHIM = rb"""
#include <errno.h>
#include <string.h>
#include <sys/uio.h>
int mincore(void *at, size_t len, unsigned char *v) { memset(v, 0, (len + 4095) / 4096); return 0; }
ssize_t preadv64v2(int fd, const struct iovec *v, int n, off_t pos, int flags)
{
    errno = v->iov_len == 1 ? EAGAIN : EOPNOTSUPP;
    return flags ? -1 : preadv(fd, v, n, pos);
}
"""


def bytes_read() -> int:
    with open(f"/proc/{broker.pid}/io", encoding="ascii") as io:
        return int(io.readline().split()[1])


run("gcc", "-shared", "-fPIC", "-o", "cache.so", "-xc", "-", cwd=CASE_DIR, stdin=SHIM)
# LD_PRELOAD cannot contain the space in CASE_DIR. Reads through io_uring are not counted.
with Broker("--set", "io.refuse=io_uring",
            env={"LD_LIBRARY_PATH": CASE_DIR, "LD_PRELOAD": "cache.so",
                 "ASAN_OPTIONS": "verify_asan_link_order=0"}) as broker:
    make_topic("t")
    lines = (b"x" * 1023 + b"\n") * (SIZE // 1024)
    with open(topic("t/0"), "ab") as f:
        f.write(lines)
    before = bytes_read()
    assert read("t/0") == lines
    assert SIZE <= bytes_read() - before < 3 * SIZE, bytes_read() - before
