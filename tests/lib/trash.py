"""Helpers for the cases of the trash."""
import os

from t import MNT

# The disk that the tests run on may be nearly full.
KEEPS = ("--set", "trash.max.disk.percent=100")


def entries(kind: str = "topics", mount: str = MNT) -> list[str]:
    return sorted(os.listdir(f"{mount}/trash/{kind}"), key=lambda e: int(e.rsplit("@", 1)[1]))


def delete(name: str, kind: str = "topics", mount: str = MNT) -> str:
    """Returns the path of the new entry."""
    os.rmdir(f"{mount}/{kind}/{name}")
    return f"{mount}/trash/{kind}/{entries(kind, mount)[-1]}"


def control(line: str, mount: str = MNT) -> None:
    with open(mount + "/cluster/control", "wb", buffering=0) as f:
        f.write(line.encode() + b"\n")


def contents(path: str) -> bytes:
    with open(path, "rb") as f:
        return f.read()
