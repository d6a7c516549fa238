"""Reads `health`. health_table.py looks for the calls of await_problem() and await_clear()."""
import re
from typing import NamedTuple

from t import MNT, wait_until

LINE = re.compile(r"(critical|warning) ([a-z-]+) (\S+) since=(\d{4}-\d\d-\d\dT[\d:]{8}Z): (.+)")


class Problem(NamedTuple):
    level: str
    name: str
    object: str
    since: str
    text: str


def problems(mount: str = MNT) -> list[Problem]:
    """Also checks the format and the order of the lines."""
    with open(mount + "/health", encoding="utf-8") as f:
        lines = f.read().splitlines()
    found = [Problem(*match.groups()) for match in map(LINE.fullmatch, lines) if match]
    assert len({p[1:3] for p in found}) == len(lines), lines
    assert found == sorted(found, key=lambda p: p.level), lines
    return found


def matching(name: str, of: str | None = None, mount: str = MNT) -> list[Problem]:
    return [p for p in problems(mount) if p.name == name and of in (None, p.object)]


def await_problem(name: str, of: str | None = None, text: str = "", mount: str = MNT) -> Problem:
    """Waits for a line with this name and object, whose text matches the regular expression."""
    found: list[Problem] = []

    def is_reported() -> bool:
        found[:] = [p for p in matching(name, of, mount) if re.search(text, p.text)]
        return bool(found)
    try:
        wait_until(is_reported, 30, f"health has {name} {of or ''} {text}")
    except AssertionError as e:
        raise AssertionError(f"{e}: {problems(mount)}") from None
    return found[0]


def await_clear(name: str, of: str | None = None, mount: str = MNT) -> None:
    wait_until(lambda: not matching(name, of, mount), 30, f"health has no {name} {of or ''}")
