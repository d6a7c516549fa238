"""Checks of an open range against its sequential reader, for mount cases."""
import errno
import mmap
import os
import random

from t import assert_eq, opened, topic


def read_on(fd):
    """Reads to the end without fstat, which would compute a size."""
    return b"".join(iter(lambda: os.read(fd, 1 << 19), b""))


def unsized(name):
    with opened(topic(name), os.O_RDONLY) as fd:
        return read_on(fd)


def check_open(fd, wanted, name):
    """The size, reads at random positions, and mappings agree with `wanted`."""
    rng = random.Random(name)
    size = len(wanted)
    assert_eq(size, os.fstat(fd).st_size, name)
    for _ in range(12):
        pos, length = rng.randrange(size + 1), rng.choice((1, 100, 70000, 1 << 20))
        assert os.pread(fd, length, pos) == wanted[pos:pos + length], f"{name} at {pos}"
    assert os.pread(fd, size + 1, 0) == wanted, name
    assert_eq(b"", os.pread(fd, 1, size + 5))
    for kind in (mmap.MAP_PRIVATE, mmap.MAP_SHARED) if size else ():
        try:
            with mmap.mmap(fd, 0, kind, mmap.PROT_READ) as m:
                assert m[size // 2:] == wanted[size // 2:] and m[:] == wanted, name
        except OSError as e:
            # The kernel has no way to show this feature, except to the FUSE server.
            release = tuple(int(n) for n in os.uname().release.split(".")[:2])
            if e.errno != errno.ENODEV or kind == mmap.MAP_PRIVATE or release >= (6, 7):
                raise


def check(name):
    wanted = unsized(name)
    with opened(topic(name), os.O_RDONLY) as fd:
        check_open(fd, wanted, name)
    return wanted
