"""Helpers for cases that damage or inspect a file:// object store."""
import glob
import os
import re

from t import CASE_DIR, MNT, TOPICFS, run, wait_until

STORE = f"{CASE_DIR}/store"
URL_OPTION = ("--set", f"remote.storage.url=file://{STORE}")
OPTIONS = (*URL_OPTION, "--set", "remote.snapshot.interval.ms=50",
           "--set", "log.retention.check.interval.ms=20")
TIERED = ("remote.storage.enable=true", "remote.upload.interval.ms=20", "segment.bytes=1024")


def lines(first: int, cnt: int) -> bytes:
    return b"".join(b"record %093d\n" % i for i in range(first, first + cnt))


def objects(name: str, suffix: str = "") -> list[str]:
    return sorted(glob.glob(f"{glob.escape(STORE)}/*/topics/{name}/*/0/*{suffix}"))


def ranges(name: str, start: int) -> list[str]:
    """All attempts to upload the range that starts at this offset."""
    return objects(name, f"{start:020}-0*.data.zst")


def remove(paths: list[str]) -> None:
    assert paths
    for path in paths:
        os.unlink(path)


def corrupt(paths: list[str], position: int = 20) -> None:
    assert paths
    for path in paths:
        with open(path, "r+b") as file:
            file.seek(position)
            file.write(b"corrupt")


def local_start(data: str, name: str) -> int:
    paths = glob.glob(f"{glob.escape(data)}/{name}-0/*.meta")
    return min((int(os.path.basename(path)[:20]) for path in paths), default=-1)


def text_of(path: str) -> str:
    with open(path, encoding="utf-8") as file:
        return file.read()


def metric(name: str, mount: str = MNT) -> int:
    return int(re.findall(rf"\ntopicfs_{re.escape(name)} (\d+)", text_of(f"{mount}/metrics"))[0])


def await_upload(name: str, mount: str = MNT) -> None:
    wait_until(lambda: " upload_lag_bytes=0" in text_of(f"{mount}/topics/{name}/status"), 30,
               "the upload")


def has_backup(cnt: int, store: str = STORE) -> bool:
    """Whether the newest snapshot is intact, and has this many records."""
    out = run("sh", "-c", '"$@" 2>&1; echo status $?', "sh", TOPICFS, "verify", f"file://{store}",
              cwd="/")
    return b" %d records in " % cnt in out and bool(out.endswith(b"status 0\n"))
