"""Finds the cases in a folder and its subfolders, and reads their flags.

Every .py and .sh file outside lib/ is a case. Its second line can have flags, which
docs/internals/testing.md describes:

    # flags: slow timeout=120 follower thin=quick
"""
import dataclasses
import glob
import os
import re

MOUNTS = ("follower", "remote", "thin")
FLAG = re.compile(r"quick|slow|alone|waits|timeout=\d+|(long|repeat)=[a-z-]+|"
                  rf"({'|'.join(MOUNTS)})(=quick)?")
DEFAULT_TIMEOUT_S = 60
# A case at full depth must end before its part of the long run does.
REPEAT_TIMEOUT_S = 1700


@dataclasses.dataclass(eq=False)
class Case:
    file: str
    flags: dict[str, str]  # a flag without a value has ""
    cpu_s: float = 0

    @property
    def name(self) -> str:
        return os.path.splitext(os.path.basename(self.file))[0]

    @property
    def timeout_s(self) -> int:
        return int(self.flags.get("timeout", DEFAULT_TIMEOUT_S))


def files(folder: str) -> list[str]:
    paths = (os.path.join(folder, name) for pattern in ("*.py", "*.sh", "*/*.py", "*/*.sh")
             for name in glob.glob(pattern, root_dir=folder) if not name.startswith("lib/"))
    return sorted(paths)


def read(path: str) -> Case:
    """Raises ValueError for an unknown flag, and for flags on another line."""
    with open(path, encoding="utf-8") as f:
        lines = f.read().splitlines()
    words: list[str] = []
    for number, line in enumerate(lines, 1):
        if line.startswith("# flags:"):
            words = line.split()[2:]
            if number != 2:
                raise ValueError(f"{path}:{number}: the flags must be on the second line")
    for word in words:
        if not FLAG.fullmatch(word):
            raise ValueError(f"{path}:2: unknown flag {word}")
    return Case(path, {name: value for name, _, value in (w.partition("=") for w in words)})


def find(folder: str, on: str = "") -> list[Case]:
    """Returns the usual cases, or those that run `on` one of MOUNTS or in the `long` run. Their
    flags are those for that run, and `long` is the part of a case in the long run."""
    found = []
    for case in map(read, files(folder)):
        flags = case.flags
        if on == "long" and "repeat" in flags:
            flags |= {"long": flags["repeat"], "timeout": str(REPEAT_TIMEOUT_S)}
        if on in MOUNTS:
            flags.pop("quick", None)
            flags |= {"quick": ""} if flags.get(on) else {}
        if on in flags if on else "long" not in flags:
            found.append(case)
    return found
