#!/usr/bin/env python3
# flags: slow
"""ship-once.sh follows rotations exactly once under kills, and reports what it could not ship."""
import gzip
import random
import shutil

from t import *

FILE, BIN, SAID = (f"{CASE_DIR}/{name}" for name in ("app.log", "bin", "said"))
rng = random.Random(os.environ.get("TOPICFS_SEED"))
written = []


def start():
    with open(SAID, "ab") as said:
        return subprocess.Popen(
            [os.environ["SOURCE"] + "/examples/ship-once.sh", FILE, topic("t/producers/a")],
            stderr=said, start_new_session=True,
            env=os.environ | {"PATH": f"{BIN}:{os.environ['PATH']}", "TMPDIR": CASE_DIR})


def kill(process):
    os.killpg(process.pid, signal.SIGKILL)
    process.wait()


def write(cnt, path=FILE, end=b"\n", is_shipped=True):
    lines = [b"line %d %d" % (len(written), i) for i in range(cnt)]
    with open(path, "ab") as file:
        file.write(b"\n".join(lines) + end)
    if is_shipped:
        written.extend(lines)
    await_tick()


def await_tick():
    """Rotated files are ordered by their modification times, which have a coarse clock."""
    os.utime(BIN)
    before = os.stat(BIN).st_mtime_ns
    wait_until(lambda: os.utime(BIN) or os.stat(BIN).st_mtime_ns > before)


def rotate(copies):
    for number in range(30, 0, -1):
        with contextlib.suppress(FileNotFoundError):
            os.rename(f"{FILE}.{number}", f"{FILE}.{number + 1}")
    (shutil.copy2 if copies else os.rename)(FILE, FILE + ".1")
    with open(FILE, "wb"):
        pass


def await_shipped():
    with contextlib.suppress(AssertionError):
        wait_until(lambda: read("t/0").splitlines() == written, 20)
    assert read("t/0").splitlines() == written, said()


def said():
    with open(SAID, encoding="utf-8") as file:
        return file.read()


def kills_and_rotations():
    shipper = start()
    write(10)
    await_shipped()
    for turn in range(12):
        kill(shipper)
        write(rng.choice((1, 10, 20000)), end=rng.choice((b"\n", b"")))
        rotate(copies=turn % 2)
        write(rng.choice((1, 10, 20000)))
        shipper = start()
        pause(rng.random() / 8)
        if turn == 5:
            broker.kill()
            broker.start()
    await_shipped()
    assert "not shipped" not in said(), said()
    return shipper


def late_lines():
    rotate(copies=False)
    write(2, FILE + ".1")
    await_shipped()
    write(2)
    await_shipped()
    write(1, FILE + ".1", is_shipped=False)
    wait_until(lambda: re.search(r"not shipped: .*app.log.1 after byte \d+", said()))


def same_header():
    """The shipper has seen only the header, with which the next two files start too."""
    rotate(copies=True)
    write_header()
    await_shipped()
    kill(running)
    await_tick()
    for _ in range(2):
        write(3)
        rotate(copies=True)
        write_header()
    write(3)
    shipper = start()
    await_shipped()
    return shipper


def write_header():
    with open(FILE, "ab") as file:
        file.write(b"header\n")
    written.append(b"header")


def lost_files():
    """The shipper must be stopped. Its last line is incomplete, and must not join the next one."""
    write(5, is_shipped=False)
    with open(FILE, "rb") as old, gzip.open(FILE + ".1.gz", "wb") as packed:
        packed.write(old.read())
    os.truncate(FILE, 0)
    write(50)
    shipper = start()
    await_shipped()
    assert re.search(r"app.log is gone.*\n.*not shipped:.*app.log.1.gz", said()), said()
    kill(shipper)


os.mkdir(BIN)
with open(BIN + "/sleep", "w", encoding="ascii") as script:
    script.write(f"#!/bin/sh\nexec {shutil.which('sleep')} 0.05\n")
os.chmod(BIN + "/sleep", 0o755)
with Broker() as broker:
    make_topic("t")
    running = kills_and_rotations()
    late_lines()
    running = same_header()
    write(1, end=b"")
    wait_until(lambda: os.stat(topic("t/producers/a")).st_size == len(b"\n".join(written)))
    kill(running)
    lost_files()
    # Without its state, the script cannot know where the file starts in the stream.
    done = subprocess.run([os.environ["SOURCE"] + "/examples/ship-once.sh", FILE,
                           topic("t/producers/a"), CASE_DIR + "/missing"], capture_output=True,
                          timeout=10, check=False)
    assert done.returncode == 1 and b"already shipped" in done.stderr, done
