#!/usr/bin/env python3
# flags: slow timeout=120
# Brokers and client-only mounts find each other by host name: if a name is not known yet, has
# several addresses or moves, and if the resolver hangs. The case has its own network and its own
# /etc/hosts, so no query can reach a name server.
import contextlib
import ctypes

from links import enter_network
from three import *

CLONE_NEWNS = 0x20000
CERTS, HOSTS = CASE_DIR + "/certs", CASE_DIR + "/hosts"
NAMES = {n: f"topicfs-{n}.topicfs-headless.some-long-namespace.svc.cluster.local" for n in (1, 2)}
# With the port, these two have the maximum length.
NAMES |= {n: ".".join(["a" * 63] * 3 + [f"b{n}" * 29]) for n in (3, 4)}
ADDRESSES = {n: name + ":9311" for n, name in NAMES.items()}
LIST = ",".join(f"{n}@{ADDRESSES[n]}" for n in NODES)
addresses = {}


def bind_file(source, target):
    run("mount", "--bind", source, target, cwd=CASE_DIR)


def publish(name, *ips):
    """Overwrites the file in one call, so that a lookup never finds it empty."""
    addresses[name] = ips
    text = "".join(f"{ip} {host}\n" for host, listed in addresses.items() for ip in listed)
    with opened(HOSTS, os.O_WRONLY | os.O_CREAT) as fd:
        os.write(fd, text.encode().ljust(4000, b"\n"))


def wait_log(node, text):
    wait_until(lambda: text in node.said(), 20, f"{node.number} logs {text}")


def write_and_read(text, *nodes):
    for writer in nodes:
        writer.append("topics/t/0", text)
        assert all(node.read("topics/t/0").endswith(text) for node in nodes)
        text += b"more\n"


def control(node, line):
    with opened(node.path("cluster/control"), os.O_WRONLY) as fd:
        os.write(fd, line.encode() + b"\n")


def lookups_in_flight(node):
    """Counts the threads that are blocked in opening the FIFO."""
    tasks, cnt = f"/proc/{node.pid}/task", 0
    for task in os.listdir(tasks):
        with contextlib.suppress(OSError), open(f"{tasks}/{task}/wchan", encoding="ascii") as f:
            cnt += f.read() in ("wait_for_partner", "fifo_open")
    return cnt


def enter_namespaces():
    enter_network()
    if ctypes.CDLL(None).unshare(CLONE_NEWNS):
        skip("there are no mount namespaces here")
    run("mount", "--make-rprivate", "/", cwd=CASE_DIR)
    for name, text in ("nsswitch.conf", "hosts: files\n"), ("host.conf", "multi on\n"):
        with open(f"{CASE_DIR}/{name}", "w", encoding="ascii") as f:
            f.write(text)
        bind_file(f"{CASE_DIR}/{name}", f"/etc/{name}")
    publish("localhost", "127.0.0.1")
    bind_file(HOSTS, "/etc/hosts")


def start_before_the_names_exist():
    for node in cluster:
        node.start()
    wait_log(cluster[1], f"cannot listen on {ADDRESSES[1]} yet: Name or service not known")
    wait_log(cluster[1], f"cannot use the host name {NAMES[2]}: Name or service not known")
    # The name server still has the address of an earlier pod.
    publish(NAMES[1], "10.244.0.7")
    wait_log(cluster[1], "10.244.0.7:9311: Cannot assign requested address")
    publish(NAMES[1], "10.244.0.7", "127.0.1.1", "127.0.1.2")
    publish(NAMES[2], "127.0.2.1")
    publish(NAMES[3], "127.0.3.1")
    for node in cluster:
        node.wait_ready()
    assert_eq(2, cluster[1].said().count("cannot listen on"))
    assert_eq(1, cluster[1].said().count(f"host name {NAMES[2]}"))
    assert_eq(["127.0.1.1", "127.0.1.2"],
              sorted(re.findall(r"listening on ([\d.]+):9311", cluster[1].said())))
    os.mkdir(cluster[1].path("topics/t"))
    cluster.converge()
    cluster.wait_in_sync("t")
    for n in NODES:
        assert f"id={n} address={ADDRESSES[n]} state=up" in cluster[2].read(
            "cluster/brokers").decode()


def swap_addresses():
    """Each of two brokers returns at the address that the other one had."""
    cluster[3].kill()
    wait_log(cluster[1], "broker 3 is down")
    cluster.wait_in_sync("t", 2)
    cluster[2].stop()
    publish(NAMES[2], "127.0.3.1")
    publish(NAMES[3], "127.0.2.1")
    for n in 2, 3:
        cluster[n].start()
    for n in 2, 3:
        cluster[n].wait_ready()
    cluster.wait_in_sync("t")
    write_and_read(b"swapped\n", *cluster, web)


def replace_before_the_name_resolves():
    """A member is never advised to add itself, even if it cannot start without a quorum."""
    cluster[3].stop()
    os.unlink(cluster[3].data + "/watermarks")
    publish(NAMES[3])
    cluster[3].start()
    wait_log(cluster[3], "waiting for a controller")
    publish(NAMES[3], "127.0.2.1")
    cluster[3].wait_ready()
    assert "write 'add" not in cluster[3].said()
    cluster.wait_in_sync("t")


def add_a_broker():
    assert_errno("EINVAL", control, cluster[1], f"add 4@{ADDRESSES[4]}0")
    assert_errno("EINVAL", control, cluster[1], "add 4@10.0.0.256:9311")
    control(cluster[1], f"add 4@{ADDRESSES[4]}")
    publish(NAMES[4], "127.0.4.1")
    cluster.nodes[4] = Node(4, f"1@{ADDRESSES[1]},4@{ADDRESSES[4]}", ("--certs", CERTS))
    cluster[4].start()
    cluster[4].wait_ready()
    write_and_read(b"added\n", cluster[4], web)


def hang_the_resolver():
    """Every lookup blocks, because /etc/hosts is a FIFO without a writer."""
    os.mkfifo(CASE_DIR + "/fifo")
    bind_file(CASE_DIR + "/fifo", "/etc/hosts")
    cluster[4].stop()
    wait_until(lambda: lookups_in_flight(cluster[1]), 20, "a lookup hangs")
    write_and_read(b"hanging\n", cluster[1], cluster[2], web)
    assert_eq(1, lookups_in_flight(cluster[1]))
    cluster[4].start()
    wait_until(cluster[4].said, 20, "broker 4 has started")
    wait_until(lambda: lookups_in_flight(cluster[4]), 20, "its own lookup hangs")
    cluster[4].stop()


def require_certificates_off_loopback():
    publish("far", "192.0.2.1")
    node = Node(5, "5@far:9311,6@far:9312", ())
    node.start()
    for text in "cannot listen on far:9311 yet", "cannot use the host name far":
        wait_log(node, text + ": it is not a loopback address, so it requires --certs")
    node.stop()


enter_namespaces()
allow_log("cannot listen on .* yet|waiting for a controller|dropped the connection: stranger")
assert_eq(255, len(ADDRESSES[3]))
require_certificates_off_loopback()
run(TOPICFS, "cert", "--uids", "all", CERTS, *(f"{n}@{name}" for n, name in NAMES.items()),
    "web@web,localhost,::1", cwd=CASE_DIR)
for check in ("-verify_hostname", "web"), ("-verify_hostname", "localhost"), ("-verify_ip", "::1"):
    run("openssl", "verify", *check, "-CAfile", "ca.pem", "web.pem", cwd=CERTS)
run(TOPICFS, "cert", CERTS, "other@web,", status=1, cwd=CASE_DIR)
cluster = Cluster()
cluster.nodes = {n: Node(n, LIST, ("--certs", CERTS)) for n in NODES}
with contextlib.ExitStack() as stack:
    stack.push(cluster)
    start_before_the_names_exist()
    # Only one address of this name has a broker, whichever order the resolver chooses.
    publish("service", "127.0.0.2", "127.0.0.3", "127.0.2.1", "127.255.0.1")
    web = Mount("web", [], "--certs", CERTS, "--name", "web")
    web.argv[web.argv.index("--bootstrap") + 1] = "unknown:9311,service:9311"
    stack.enter_context(web)
    write_and_read(b"first\n", *cluster, web)
    swap_addresses()
    replace_before_the_name_resolves()
    add_a_broker()
    hang_the_resolver()
