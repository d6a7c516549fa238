#!/usr/bin/env python3
# flags: slow timeout=200 follower thin
# A standard tool gets the right bytes of a range, a stream or a partition with deleted records, or
# it fails.
import shutil

from families import PROGRAMS, family
from t import *

OUT = CASE_DIR + "/copy"
PYTHON = "python3 -I -c"
NODE = "node -e \"require('fs').copyFileSync(process.argv[1], process.argv[2])\""


def whole(lines):
    return lines


# Each command prints what it has got of the file $F, and the function gives the right lines.
TOOLS = {
    "cat": ("cat $F", whole),
    "cp": ('cp $F "$OUT"; cat "$OUT"', whole),
    "tac": ("tac $F", lambda lines: lines[::-1]),
    "tail": ("tail -n 3 $F", lambda lines: lines[-3:]),
    "tail all": ("tail -n 1000000 $F", whole),
    "head": ("head -n -3 $F", lambda lines: lines[:-3]),
}
COPIERS = {
    "tar": ("tar c $F | tar xO", whole),
    "sparse tar": ("tar cS $F | tar xO", whole),
    "busybox tar": ("busybox tar c $F | tar xO", whole),
    "sparse cp": ('cp --sparse=always $F "$OUT"; cat "$OUT"', whole),
    "rsync": ('rsync $F "$OUT"; cat "$OUT"', whole),
    "copyfile": (PYTHON + ' "import shutil, sys; shutil.copyfile(*sys.argv[1:])" $F "$OUT"; '
                 'cat "$OUT"', whole),
    "tarfile": (PYTHON + " \"import sys, tarfile; t = tarfile.open(None, 'w|', sys.stdout.buffer); "
                't.add(sys.argv[1]); t.close()" $F | tar xO', whole),
    "mmap": (PYTHON + ' "import mmap, os, sys; sys.stdout.buffer.write(mmap.mmap(os.open('
             'sys.argv[1], 0), 0, mmap.MAP_PRIVATE, mmap.PROT_READ)[:])" $F', whole),
}
OPTIONAL = {"node": (NODE + ' $F "$OUT"; cat "$OUT"', whole),
            "bsdtar": ("bsdtar c $F | tar xO", whole)}
COPIERS |= {name: tool for name, tool in OPTIONAL.items() if shutil.which(name)}


def check(tools, name, must_work):
    lines = run("cat", name).splitlines(True)
    for tool, (command, right) in tools.items():
        status, got = run('rm -f "$OUT"; ' + command, status=None, env={"F": name, "OUT": OUT})
        assert status or got == b"".join(right(lines)), f"{tool} of {name} is wrong"
        assert not status or tool not in must_work, f"{tool} of {name} has failed"


def make_deleted(name, cnt, deleted):
    make_topic(name)
    run(f"seq -f %0100.0f {cnt} >> {name}/0")
    append("../cluster/control", b"delete-records %s 0 %d\n" % (name.encode(), deleted))
    wait_until(lambda: b" start=%d " % deleted in read(name + "/status"))


def make_compacted(name):
    make_topic(name, 1, "cleanup.policy=compact", "segment.bytes=8192",
               "min.cleanable.dirty.ratio=0")
    for first in range(0, 2000, 100):
        append(name + "/0.json", b"".join(b'{"key":"%d","value":"%050d"}\n' % (
            min(i, 900), i) for i in range(first, first + 100)))
    append(name + "/0.json", b'{"key":"last","value":"%09000d"}\n' % 0)
    append(name + "/0.json", b'{"key":"active","value":"%09000d"}\n' % 0)
    wait_until(lambda: read(name + "/0").count(b"\n") == 903, 60)


with Broker("--set", "log.cleaner.backoff.ms=20", "--set", "request.timeout.ms=2000"):
    make_deleted("whole", 1000, 0)
    make_deleted("few", 1000, 998)
    make_deleted("none", 1000, 1000)
    make_deleted("many", 12000, 50)
    make_compacted("table")
    for file in "whole/all", "few/all", "none/all":
        check(COPIERS, file, COPIERS.keys() - {"mmap"})
    check(COPIERS, "table/all", ("tar", "sparse cp", "rsync", "copyfile", "mmap"))
    for file in "few/all.json", "whole/0@10..900", "table/0.json":
        check(COPIERS, file, COPIERS)
    for file in "few/all", "few/all.json", "few/0@998..999", "few/all.msg":
        size = len(run(f'cat {file} | tee "$OUT"', env={"OUT": OUT}))
        run("diff", "-q", file, OUT)
        assert_eq(size, int(run("wc", "-c", file, OUT).split()[0]), file)
    for file in "few/0", "none/0", "many/0", "table/0":
        check(COPIERS, file, ("sparse cp", "copyfile"))
    for file in "few/0@earliest,wait=0", "few/all.msg":
        check({name: (COPIERS | TOOLS)[name] for name in ("tar", "tac")}, file, ())
    for tools in "gnu", *(name for name, path in PROGRAMS.items() if os.path.exists(path)):
        with family(tools):
            for file in "few/all.json", "few/0", "none/0", "table/0":
                check(TOOLS, file, TOOLS)
            check(TOOLS, "many/0", ("cat", "cp", "tail"))
