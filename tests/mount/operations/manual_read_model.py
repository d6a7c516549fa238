#!/usr/bin/env python3
# flags: slow timeout=120
# examples/read-model.py neither skips nor repeats a record if it is killed under load,
# and it stops if records were deleted before it read them.
import itertools
import random
import sqlite3

from t import *

PARTITIONS = 4
KILLS = 20
DATABASE = CASE_DIR + "/model.db"
PROGRAM = (sys.executable, os.environ["SOURCE"] + "/examples/read-model.py", topic("t"), DATABASE)

rng = random.Random(os.environ.get("TOPICFS_SEED"))
values = itertools.count()
expected = {}


def query(sql):
    with contextlib.closing(sqlite3.connect(DATABASE)) as db:
        return db.execute(sql).fetchall()


def progress():
    return query("SELECT sum(next) FROM offsets")[0][0]


def produce(count):
    """Tombstones reset a key's count of updates, so most keys never get one."""
    lines = []
    for _ in range(count):
        number = rng.randrange(200)
        key = f"key-{number}"
        if number < 50 and rng.random() < 0.3:
            value = None
            expected.pop(key, None)
        else:
            value = str(next(values))
            expected[key] = (key, value, expected[key][2] + 1 if key in expected else 1)
        lines.append(json.dumps({"key": key, "value": value}) + "\n")
    append("t/all.json", "".join(lines).encode())


def is_in_transaction():
    with contextlib.closing(sqlite3.connect(DATABASE, timeout=0, autocommit=True)) as db:
        try:
            db.execute("BEGIN IMMEDIATE")
        except sqlite3.OperationalError as error:
            if error.sqlite_errorcode & 0xff != sqlite3.SQLITE_BUSY:
                raise
            return True
    return False


def kill_under_load(in_transaction):
    """Kills the program after it has committed, optionally while it has a transaction open."""
    before = progress()

    def is_due():
        assert program.poll() is None, "the program has exited"
        produce(500)
        return progress() > before and (not in_transaction or is_in_transaction())

    with subprocess.Popen(PROGRAM) as program:
        try:
            wait_until(is_due, 30, "the program applies records")
        finally:
            program.kill()
    assert_eq(-signal.SIGKILL, program.returncode)


with Broker():
    make_topic("t", PARTITIONS)
    produce(500)
    run(*PROGRAM, "--once")
    for kill in range(KILLS):
        kill_under_load(in_transaction=kill % 2)
    run(*PROGRAM, "--once")
    assert_eq(sorted(expected.values()), query("SELECT * FROM items ORDER BY key"))
    assert_eq(read("t/all.json").count(b"\n"), progress())

    produce(500)
    append("../cluster/control", b"delete-records t 0 latest\n")
    run(*PROGRAM, "--once", status=1)
