#!/usr/bin/env python3
# flags: slow waits timeout=180
# Causes each cluster failure in docs/operations/troubleshooting.md, checks the symptom that the
# page describes, and recovers with the page's commands.
import fcntl

from three import *

SOURCE = os.environ["SOURCE"]
EXT4_IOC_SHUTDOWN, NO_FLUSH = 0x8004587D, (2).to_bytes(4, "little")
OPTIONS = ("--set", "journal.bytes=1048576", "--set", "offsets.topic.num.partitions=1",
           "--set", "log.retention.check.interval.ms=50", "--set", "disk.reserve.percent=0",
           "--set", "disk.reserve.bytes=8388608", "--set", "request.timeout.ms=15000")
PIECE = b"%s\n" % (b"-" * 999) * 500


def commands_of_page():
    """Maps each heading to its commands, and "" to the commands before the first heading."""
    with open(SOURCE + "/docs/operations/troubleshooting.md", encoding="utf-8") as page:
        section = re.search(r"^## Cluster failures\n(.*?)^## ", page.read(), re.M | re.S)[1]
    found = {}
    for part in section.split("\n### "):
        heading, text = part.split("\n", 1)
        blocks = re.findall(r"^```sh\n(.*?)^```", text, re.M | re.S)
        found[heading] = [line for block in blocks for line in block.splitlines()]
    return found


def run_on(node, command):
    """Runs a command as an operator on that broker would, and returns its output. The test stands
    in for systemd."""
    if command == "systemctl start topicfs":
        node.start()
    elif command == "systemctl stop topicfs":
        node.stop()
    else:
        command = re.sub("^topicfs", f"'{TOPICFS}'", command)
        command = re.sub(r"/var/lib/topicfs(\S*)", rf"'{node.data}\1'", command)
        cwd = node.mnt if node.process.poll() is None else CASE_DIR
        status, said = run(command, cwd=cwd, status=None)
        may_fail = command.startswith("grep") or " rescue " in command
        assert not status or (status == 1 and may_fail), (command, status)
        return said.decode()
    return ""


def wait_over():
    wait_until(lambda: not any(run_on(node, over) for node in cluster), 30, "all is in sync")


def wait_no_controller():
    wait_until(lambda: run_on(one, controller).startswith("id=0 "), 20, "the controller is gone")


def is_said_full():
    return b"\ntopicfs_disk_full 1\n" in three.read("metrics")


def mount_disk():
    """Uses a new image, because the mount namespace of another case may still hold the old one."""
    run(f"rm -f image && truncate -s 64M image && mkfs.ext4 -q -F -b 4096 -m 0 image && "
        f"mount -o loop image '{disk}'", cwd=CASE_DIR)


def is_down():
    who, start = commands["A broker is down"]
    two.kill()
    wait_until(lambda: run_on(one, who).startswith("id=2 "), 10, "it is known")
    assert run_on(one, over), "replicas are missing"
    run_on(two, start)
    two.wait_ready()
    wait_over()
    assert_eq("", run_on(one, who))


def is_full():
    """The disk fills up, first with records and then with other files."""
    largest, less = commands["One broker's disk is full"]
    led, = [i for i, part in enumerate(one.status("orders")) if part["replicas"][0] == "3"]
    wait_until(lambda: one.status("orders")[led]["leader"] == "3", 20, "it leads again")
    name = f"topics/orders/{led}"
    for _ in range(200):
        if is_said_full():
            break
        one.append(name, PIECE)
    assert is_said_full()
    one.append(name, PIECE)
    wait_until(lambda: run_on(one, over), 10, "replicas are missing")
    assert 'topic="orders"' in run_on(three, largest).splitlines()[-1]
    run_on(three, less)
    wait_over()

    with open(disk + "/eaten", "wb") as f:
        os.posix_fallocate(f.fileno(), 0, os.statvfs(disk).f_bavail * 4096 - (6 << 20))
    wait_until(is_said_full, 20, "it is full again")
    one.append(name, PIECE)
    os.unlink(disk + "/eaten")
    wait_over()


def is_lost():
    start, = commands["A disk is lost"]
    allow_log("ERROR .*EIO$")
    with opened(disk, os.O_RDONLY) as fd:
        fcntl.ioctl(fd, EXT4_IOC_SHUTDOWN, NO_FLUSH)
    one.append("topics/orders/0", b"the disk is gone\n")
    assert_eq(1, three.process.wait(20), "its status")
    three.start()
    assert_eq(1, three.process.wait(20), "status of a start")
    assert re.search("ERROR .*EIO", three.said()), three.said()
    run("umount", "-l", disk, cwd="/")
    mount_disk()
    run_on(three, start)
    three.wait_ready()
    wait_over()
    assert_eq(one.read("topics/orders/0"), three.read("topics/orders/0"))


def is_led_by_nobody():
    """Of two replicas, the only one that has all records is lost."""
    elect, = commands["Recover an offline partition"]
    run_on(one, "echo 'create two replication.factor=2 min.insync.replicas=1' > cluster/control")
    replicas = [cluster[int(n)] for n in one.status("two")[0]["replicas"].split(",")]
    first = cluster[int(one.status("two")[0]["leader"])]
    second, = [node for node in replicas if node is not first]
    first.append("topics/two/0", b"both\n")
    second.kill()
    wait_until(lambda: first.status("two")[0]["isr"] == str(first.number), 20, "one has it all")
    first.append("topics/two/0", b"lost\n")
    first.kill()
    second.start()
    second.wait_ready()
    wait_until(lambda: second.status("two")[0]["leader"] != str(first.number), 20, "the failure")
    assert_eq("0", second.status("two")[0]["leader"])
    run_on(second, elect.replace("orders", "two"))
    second.append("topics/two/0", b"new\n")
    first.start()
    first.wait_ready()
    wait_over()
    assert_eq(b"both\nnew\n", first.read("topics/two/0"))
    os.rmdir(first.path("topics/two"))


def has_no_quorum():
    """The quorum is lost temporarily."""
    start = commands["The quorum is lost"][1]
    kill_together(two, three)
    wait_no_controller()
    with Child(one.append, "topics/orders/0", b"waits\n") as child:
        known = one.status("orders")[0]
        assert one.read(f"topics/orders/0@{known['start']}..{known['end']}")
        run_on(two, start)
        child.result(20)
    two.wait_ready()
    three.start()
    three.wait_ready()
    wait_over()


def never_has_a_quorum():
    stop, look, rescue, start, away, again = commands["The quorum is lost permanently"]
    wanted = [one.read(f"topics/orders/{number}") for number in range(3)]
    kill_together(two, three)
    wait_no_controller()
    with Child(os.mkdir, one.path("topics/new")) as child:
        assert_errno("EHOSTUNREACH", child.result, 30)
    two.wipe()
    two.start()
    wait_until(lambda: "waiting for a controller" in two.said(), 20, "an empty disk does not help")
    wait_until(lambda: "if this broker is new, write 'add 2@" in two.said(), 5, "it may be new")
    two.stop()
    run_on(one, stop)
    assert "\nin sync: " in run_on(one, look)
    run_on(one, rescue)
    run_on(one, start)
    run("umount", disk, cwd="/")
    for node in (two, three):
        run_on(node, away)
        run_on(node, again)
    for node in cluster:
        node.wait_ready()
    wait_over()
    assert_eq(wanted, [three.read(f"topics/orders/{number}") for number in range(3)])


if os.geteuid():
    skip("needs root, for a small disk")
commands = commands_of_page()
over, = commands[""]
controller = commands["The quorum is lost"][0]
cluster = Cluster(*OPTIONS)
one, two, three = cluster
disk = three.data
os.mkdir(disk)
mount_disk()
try:
    with cluster:
        os.mkdir(one.path("topics/orders"))
        one.append("topics/orders/config", b"segment.bytes=1048576\nnum.partitions=3\n")
        one.append("topics/orders/0.json", b'{"key":"anna","value":"a chair"}\n')
        wait_over()
        is_down()
        is_full()
        is_lost()
        is_led_by_nobody()
        has_no_quorum()
        never_has_a_quorum()
finally:
    if os.path.ismount(disk):
        run("umount", "-l", disk, cwd="/")
