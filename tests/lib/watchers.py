"""inotify watchers for mount cases."""

import contextlib
import ctypes
import os
import pathlib
import re
import struct

from t import MNT, wait_until

IN_MODIFY = 2
LIBC = ctypes.CDLL(None, use_errno=True)


class Watcher:
    """Watches one path for IN_MODIFY. A file's own events have an empty name."""

    def __init__(self, path: str) -> None:
        self.path = path
        self.fd = LIBC.inotify_init1(os.O_NONBLOCK | os.O_CLOEXEC)
        self.add(path)

    def add(self, path: str) -> None:
        if LIBC.inotify_add_watch(self.fd, path.encode(), IN_MODIFY) < 0:
            raise OSError(ctypes.get_errno(), "inotify_add_watch", path)

    def take(self) -> set[str]:
        """Returns the names of the events that have arrived."""
        names = set()
        with contextlib.suppress(BlockingIOError):
            while data := os.read(self.fd, 4096):
                while data:
                    _, mask, _, size = struct.unpack_from("iIII", data)
                    if mask & IN_MODIFY:
                        names.add(data[16 : 16 + size].rstrip(b"\0").decode())
                    data = data[16 + size :]
        return names

    def wait(self, *names: str) -> set[str]:
        """Waits for an event, or for one of each name. Returns all names that it has seen."""
        seen: set[str] = set()

        def has_all() -> bool:
            seen.update(self.take())
            return bool(seen) and seen >= set(names)

        wait_until(has_all, what=f"an event on {self.path} {names}")
        return seen

    def follow(self, path: str, ending: bytes) -> None:
        """Reads the file after each event, and only then, until it has this ending."""
        while self.wait() and not pathlib.Path(path).read_bytes().endswith(ending):
            pass

    def close(self) -> None:
        os.close(self.fd)


def inotify_metric(name: str, mount: str = MNT) -> int:
    text = pathlib.Path(mount, "metrics").read_text(encoding="utf-8")
    return int(re.findall(rf"\ntopicfs_inotify_{name} (\d+)", text)[0])
