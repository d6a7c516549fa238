"""Helpers for the mount cases of queues. `from queues import *` also imports all of t.py."""
from t import *


def make_queue(name: str, *settings: str) -> None:
    """Creates a queue without a backoff, unless the settings have one."""
    make_group(name, "mode=queue", "redelivery.backoff.ms=0", *settings)


def append_json(name: str, *objects: dict) -> None:
    append(name + ".json", "".join(json.dumps(o) + "\n" for o in objects).encode())


def lag(name: str, mount: str = MNT) -> list[dict[str, str]]:
    with open(f"{mount}/groups/{name}/lag", encoding="utf-8") as f:
        head, *rows = (line.split() for line in f)
    return [dict(zip(head, row, strict=False)) for row in rows]


def depth(name: str, mount: str = MNT) -> dict[str, int]:
    """The totals in `state` that are not zero, without the ages."""
    with open(f"{mount}/groups/{name}/state", encoding="utf-8") as f:
        return {k: v for k, v in json.load(f)["queue"].items() if v and not k.endswith("age_ms")}


def ack(name: str, verb: str, record: dict, *options: str, mount: str = MNT) -> None:
    """Acknowledges a record by its token."""
    words = (verb, record["topic"], record["partition"], record["offset"],
             "lease=" + record["lease"], *options)
    with opened(f"{mount}/groups/{name}/ack", os.O_WRONLY) as fd:
        os.write(fd, " ".join(map(str, words)).encode())


class Worker:
    """An open json stream of a queue, or `receive` if there is a request."""

    def __init__(self, name: str, topic_name: str = "t", request: str | None = None,
                 mount: str = MNT) -> None:
        if request is None:
            self.fd = os.open(f"{mount}/groups/{name}/topics/{topic_name}.json", os.O_RDONLY)
        else:
            self.fd = os.open(f"{mount}/groups/{name}/receive", os.O_RDWR)
            os.write(self.fd, f"topic={topic_name} {request}".encode())

    def read(self) -> list[dict]:
        os.set_blocking(self.fd, True)
        return [json.loads(line) for line in os.read(self.fd, 1 << 19).splitlines()]

    def take(self, value: str | None = None) -> dict:
        """Reads one record, which must have this value."""
        (record,) = self.read()
        if value is not None:
            assert_eq(value, record["value"])
        return record

    def assert_idle(self) -> None:
        os.set_blocking(self.fd, False)
        assert_errno("EAGAIN", os.read, self.fd, 1 << 19)

    def is_readable(self, timeout_ms: int = 0) -> bool:
        poll = select.poll()
        poll.register(self.fd, select.POLLIN)
        return bool(poll.poll(timeout_ms))

    def close(self) -> None:
        os.close(self.fd)

    def __enter__(self) -> "Worker":
        return self

    def __exit__(self, kind, value, trace) -> None:
        self.close()
