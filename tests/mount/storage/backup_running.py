#!/usr/bin/env python3
# The commands in docs/operations/backup.md copy the data directory of a broker that is being
# written to. A broker started on the copy has all earlier records, and each partition is a prefix
# of the original.
import shutil
import threading

from t import *

SOURCE = os.environ["SOURCE"]
SETTINGS = "log.segment.bytes=65536"
COPY, OTHER = CASE_DIR + "/copy", CASE_DIR + "/other"


def commands():
    with open(SOURCE + "/docs/operations/backup.md", encoding="utf-8") as page:
        text, = re.findall(r"^```sh\n(echo flush .*?)^```", page.read(), re.M | re.S)
    text = text.replace("\\\n", "").replace("/var/lib/topicfs", f"'{DATA}'")
    text = text.replace("/var/backups/topicfs", f"'{COPY}'")
    return re.sub(r"(?m)(^|\| )topicfs", rf"\1'{TOPICFS}'", text).splitlines()


def write(partition):
    """Keeps writing numbered lines."""
    with opened(topic(f"t/{partition}"), os.O_WRONLY | os.O_APPEND) as fd:
        while not ends.is_set():
            os.write(fd, b"%0100d\n" % written[partition])
            written[partition] += 1


def back_up():
    for command in commands():
        run(command)


if not shutil.which("rsync"):
    skip("there is no rsync")
written = [0, 0, 0]
ends = threading.Event()
with Broker("--set", SETTINGS) as broker:
    make_topic("t", 3)
    make_group("g")
    writers = [threading.Thread(target=write, args=(i,)) for i in range(3)]
    for writer in writers:
        writer.start()
    wait_until(lambda: min(written) > 2000, 20, "several segments are there")
    put("g/commit", "t 0 1000\n")
    make_topic("d")
    append("d/0", b"gone\n" * 1000)
    with opened(f"{MNT}/cluster/control", os.O_WRONLY) as fd:
        os.write(fd, b"delete-records d 0 latest\n")
    append("d/0", b"gone too\nkept\n")
    append("../cluster/control", b"delete-records d 0 1001\n")
    back_up()
    wait_until(lambda: os.path.exists(DATA + "/spool"), 60, "the broker spools")
    before = list(written)
    back_up()
    ends.set()
    for writer in writers:
        writer.join()
    wanted = [read(f"t/{i}") for i in range(3)]

shutil.move(DATA, OTHER)
shutil.move(COPY, DATA)
with Broker("--set", SETTINGS) as broker:
    for i in range(3):
        found = read(f"t/{i}")
        assert len(found) >= before[i] * 101, (i, len(found), before)
        assert_eq(wanted[i][:len(found)], found)
        append(f"t/{i}", b"more\n")
    assert_eq(1000, committed("g", "t"))
    assert_eq(b"kept\n", read("d/0")[-14:], "of a log that starts inside its second segment")
    broker.restart()
    assert_eq(b"kept\n", read("d/0")[-14:])
run(TOPICFS, "verify", DATA, cwd="/")
