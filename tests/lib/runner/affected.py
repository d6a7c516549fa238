"""Computes the files that each test depends on, for `make check`, `check-long` and `broken`.

A program depends on the sources that make links it from, and on their includes. A case depends on
all programs of `make build-mount`. A script also depends on the modules that it imports and on the
paths that it quotes. A quoted directory includes all of its files, except for cases.
"""
import dataclasses
import fnmatch
import functools
import hashlib
import os
import re
import subprocess

import cases

ROOT = os.path.abspath(os.path.dirname(__file__) + "/../../..")
# The arguments of cases.find() for each layer of cases.
LISTS = {"mount": ("tests/mount", ""), "golden": ("tests/golden", ""),
         "mount-long": ("tests/mount", "long")}
LIB_FOLDERS = ("tests/lib",
               *(f"tests/lib/{n}" for n in ("clients", "runner", "scenarios", "servers")))
# The folders of tests/mount whose cases test how records are written to disk and read from it.
STORAGE_FOLDERS = ("storage", "topics", "restart", "tier", "exactly_once")
# These run in part with sanitizers, and again without, which is several times as fast. The second
# run is complete unless --short is given. See tests/lib/fixtures/part.h and failed_seeds.h.
WHOLE = {"sim": ("mixed/mixed", "cluster", "conditional", "growth", "keys", "mirrors/mirrors",
                 "model_plog", "model_groups", "model_replica", "tier/lost_objects"),
         "fault": ("sweep_store", "sweep_clean", "sweep_copy")}
BUILD_RULES = ("Makefile", "packaging/mk/", "tests/lib/runner/suite")
CASE_RUNNER = ("tests/lib/runner/run", "tests/lib/runner/waits.py",
               "tests/lib/runner/cases.py", "tests/lib/lib.sh", "tests/lib/sys")
SUITES = {"tests/lib/runner/suite", "tests/lib/runner/long"}
QUOTED_PATH = re.compile(r"""["'/]((?:docs|examples|packaging)(?=["'/])[\w./-]*"""
                         r"""|tests/(?!mount/\W)[\w./-]+|README\.md)""")
# What only `make slow-tools` installs.
SLOW_TOOLS = re.compile(r"release\(\"|uutils|data-tools|real_server|javac|rustc")
# The assumed seconds of a test that has not been timed yet.
SECONDS = {"unit": 2, "fuzz": 5, "sim": 25, "fault": 35, "mount": 4, "golden": 4, "slow": 20,
           "mount-long": 600}


@dataclasses.dataclass(frozen=True)
class Test:
    layer: str
    name: str
    file: str
    flags: tuple[str, ...] = ()  # of a case, such as "slow" and "long=PART"


class Tree:
    def __init__(self, root: str = ROOT, files: list[str] | None = None) -> None:
        self.root = root
        files = files or self.output(*"git ls-files -z -co --exclude-standard".split()).split("\0")
        self.files = {name for name in files if os.path.isfile(f"{root}/{name}")}
        for method in ("text", "direct", "closure", "under", "digest", "own", "built_from",
                       "patches", "named", "inputs"):
            setattr(self, method, functools.cache(getattr(self, method)))

    def output(self, *argv: str) -> str:
        env = {k: v for k, v in os.environ.items()
               if not k.startswith(("MAKE", "MFLAGS", "SAN", "COV", "ARCH"))}
        return subprocess.run(argv, cwd=self.root, env=env, text=True, errors="replace",
                              capture_output=True, check=False).stdout

    def text(self, name: str) -> str:
        with open(f"{self.root}/{name}", encoding="latin-1", newline="") as f:
            return f.read()

    def digest(self, name: str) -> bytes:
        return hashlib.sha256(self.text(name).encode("latin-1")).digest()

    def key(self, names, extra: str = "") -> str:
        """Returns a hash of the names and contents of these files."""
        parts = (name.encode() + self.digest(name) for name in sorted(self.files & set(names)))
        return hashlib.sha256(extra.encode() + b"".join(parts)).hexdigest()[:16]

    def under(self, *prefixes: str) -> frozenset[str]:
        return frozenset(name for name in self.files if name.startswith(prefixes))

    @functools.cached_property
    def rules(self) -> dict[str, list[str]]:
        """The prerequisites of each target. make reads no .d files, because B does not exist."""
        rules = re.findall(r"^([^\s#:]+): ([^=\n]*)$", self.output("make", "-pq", "B=@", "always"),
                           re.M)
        assert rules, "make has printed no rules"
        return {target: prerequisites.split() for target, prerequisites in rules}

    def direct(self, name: str) -> set[str]:
        """Returns what a target or a file refers to."""
        if name.startswith("@/world/"):  # a pattern rule, which make does not print
            return {name.replace("/world", "", 1)}
        if name not in self.files:
            source = [name[2:-1] + "c"] if name.endswith(".o") else []
            return {*self.rules.get(name, ()), *source}
        folder = os.path.dirname(name)
        if name.endswith((".c", ".h")):
            found = re.findall(r'^\s*#\s*include\s*["<](.+?)[">]', self.text(name), re.M)
            return self.files & {*found, *(os.path.normpath(f"{folder}/{n}") for n in found)}
        if not (name.startswith("tests/") and (name.endswith((".py", ".sh"))
                                               or self.text(name).startswith("#!"))):
            return set()
        text = self.text(name)
        words = {*re.findall(r"\b(?:from|import) (\w+)", text),
                 *re.findall(r"""["'/]([\w.]+)(?=["'\s])""", text)}
        folders = (*LIB_FOLDERS, folder, folder + "/lib")
        named = {f"{f}/{word}{end}" for f in folders for word in words for end in ("", ".py")}
        quoted = {n for path in QUOTED_PATH.findall(text) for n in self.under(path)
                  if not (re.fullmatch(r"tests/mount/\w+/", path) and n.endswith((".py", ".sh")))}
        return (self.files & named | quoted) - SUITES | \
            self.under(os.path.splitext(name)[0] + ".")

    def closure(self, *names: str) -> frozenset[str]:
        """Returns the files that these targets or files depend on, including themselves."""
        seen, queue = set(names), list(names)
        while queue:
            new = self.direct(queue.pop()) - seen
            seen |= new
            queue += new
        return frozenset(seen & self.files)

    @functools.cached_property
    def tests(self) -> list[Test]:
        tests = [Test(layer, os.path.basename(program), program[2:] + ".c")
                 for layer in ("unit", "sim", "fault", "fuzz")
                 for program in self.rules["build-" + layer]]
        for layer, (folder, on) in LISTS.items():
            tests += [Test(layer, case.name, os.path.relpath(case.file, self.root),
                           tuple(f"{k}={v}" if v else k for k, v in case.flags.items()))
                      for case in cases.find(f"{self.root}/{folder}", on)]
        return tests

    def own(self, test: Test) -> frozenset[str]:
        """Returns the inputs of a test that are not product code or part of the runner."""
        files = self.closure(test.file if test.layer in LISTS else "@/" + test.file[:-2])
        if test.layer == "fuzz":
            files |= self.under(f"tests/fuzz/corpus/{test.name}/", f"tests/fuzz/{test.name}.dict")
        return frozenset(n for n in files if n.startswith("tests/") or QUOTED_PATH.match("/" + n))

    def built_from(self, target: str) -> frozenset[str]:
        """Returns the sources of a target, and the makefiles that describe them."""
        sources = self.closure(target)
        folders = set(map(os.path.dirname, sources))
        modules = {"/".join(f.split("/")[:n]) + "/module.mk" for f in folders for n in (1, 2, 3)}
        return sources | self.files & modules | self.under(*BUILD_RULES)

    def inputs(self, test: Test) -> frozenset[str]:
        if test.layer in LISTS:
            return self.built_from("build-mount") | self.own(test) | self.under(*CASE_RUNNER)
        return self.built_from("@/" + test.file[:-2]) | self.own(test)

    def patches(self) -> dict[str, tuple[list[str], list[Test]]]:
        """Returns the files that each mutation patch changes, and the tests that detect it."""
        tests = {(test.layer, test.name): test for test in self.tests}
        return {name: (re.findall(r"^\+\+\+ b/(\S+)", self.text(name), re.M),
                       [tests[found] for found in re.findall(r"^Finds: (\w+)\S* (\w+)",
                                                             self.text(name), re.M)
                        if found in tests])
                for name in sorted(self.under("tests/broken/")) if name.endswith(".patch")}

    def patch_inputs(self) -> dict[str, frozenset[str]]:
        """A patch depends on itself, the files that it changes, and the sources of its tests."""
        return {name: frozenset((name, *files, *(test.file for test in tests)))
                for name, (files, tests) in self.patches().items()}

    @functools.cached_property
    def checks(self) -> dict[str, list[str]]:
        """The patterns of test names that each folder lists in its module.mk."""
        lines = self.output("make", "-s", "list-checks").splitlines()
        return {folder: patterns for folder, *patterns in map(str.split, lines)}

    def named(self, file: str) -> list[Test]:
        """Returns the tests that a file's folder names, in their order, and then its unit tests."""
        folder = max((f for f in self.checks if file.startswith(f + "/")), key=len, default="")
        return [test for pattern in self.checks.get(folder, ()) for test in self.tests
                if fnmatch.fnmatch(test.name, pattern)] + \
            [test for test in self.tests if os.path.dirname(test.file) == "tests/unit/" + folder]

    def changed(self, base: str) -> set[str]:
        """Returns the files that differ from the merge base with `base`, and untracked files."""
        for name in (base,) if base else ("main@{upstream}", "main", "HEAD"):
            if commit := self.output("git", "merge-base", "HEAD", name).strip():
                return set((self.output("git", "diff", "-z", "--name-only", commit) + self.output(
                    "git", "ls-files", "-z", "-o", "--exclude-standard")).split("\0")) - {""}
        raise SystemExit(f"git finds no merge base with {base or 'HEAD'}")

    def choose(self, changed: set[str], budget_s: float, times: dict[tuple[str, str], float]
               ) -> tuple[list[Test], list[Test]]:
        """Returns the affected tests that fit into the budget, and the other affected tests. The
        tests closest to the change come first."""
        headers = {os.path.splitext(name)[0] + ".h" for name in changed}
        places = {test: place for name in sorted(changed)
                  for place, test in enumerate(self.named(name))}
        detectors = {test for files, tests in self.patches().values() if changed & set(files)
                     for test in tests}

        def distance(test: Test) -> int:
            return [test.file in changed,
                    test in detectors or places.get(test) == 0
                    or test.layer == "unit" and bool(headers & self.direct(test.file)),
                    test in places,
                    bool(changed & self.own(test)),
                    "quick" in test.flags,
                    True].index(True)

        def max_distance(test: Test) -> int:
            """The fuzzers need a build of their own, and some slow cases need more tools."""
            if test.layer == "mount-long":
                return -1
            if "slow" in test.flags:
                return 0 if SLOW_TOOLS.search(self.text(test.file)) else 2
            return 0 if test.layer == "fuzz" else 4

        def seconds(test: Test) -> float:
            """Includes one second to link or start the test."""
            return 1 + times.get((test.layer, test.name),
                                 SECONDS["slow" if "slow" in test.flags else test.layer])

        chosen, left = [], []
        for test in sorted((t for t in self.tests if changed & self.inputs(t)),
                           key=lambda t: (distance(t), t.layer != "unit", places.get(t, 0),
                                          seconds(t))):
            is_chosen = distance(test) <= max_distance(test) and seconds(test) <= budget_s
            budget_s -= seconds(test) if is_chosen else 0
            (chosen if is_chosen else left).append(test)
        return chosen, left
