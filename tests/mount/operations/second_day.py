#!/usr/bin/env python3
# flags: slow timeout=300
# An operator follows the manual with four brokers in network namespaces. Under load, a disk is
# replaced, all certificates are renewed and a password is rotated, and no record fails. After
# `topicfs backup`, all disks are destroyed, and a restore returns every record, user and offset.
import shutil
import ssl
from pathlib import Path

from health import await_clear, await_problem
from hosts import command, enter_mount_namespace
from links import enter_network
from t import *

SUBNET, NUMBERS = "10.0.0", (1, 2, 3, 4)
HOME, MACHINES, STORE = (Path(CASE_DIR, name) for name in ("home", "machines", "store"))
KCAT = ("kcat -b 10.0.0.1,10.0.0.2,10.0.0.3 -X security.protocol=SASL_SSL -X sasl.username=shop "
        "-X ssl.ca.location=admin/ca.pem -X sasl.mechanism=SCRAM-SHA-512 -X sasl.password=")
brokers: dict[int, subprocess.Popen] = {}


def admin(script: str, **how) -> str:
    return str(run(f". admin/env; {script}", cwd=HOME, limit_s=120, **how).decode())


def from_manual(page: str, first: str) -> str:
    """Returns the block of commands that starts with these words."""
    text = Path(os.environ["SOURCE"], "docs/operations", page).read_text(encoding="utf-8")
    block, = re.findall(rf"```sh\n *({re.escape(first)}.*?)```", text, re.S)
    return str(block.replace("s3://logs/prod", f"'file://{STORE}'"))


def directory(number: int) -> Path:
    return MACHINES / f"{number}/{number}"


def mount(number: int) -> str:
    return f"{directory(number)}/mnt"


def create_network() -> None:
    enter_network()
    enter_mount_namespace()
    MACHINES.mkdir()
    # `health` would warn about a disk that other programs have filled.
    for path in MACHINES, "/run":
        command("mount -t tmpfs machines", str(path))
    command("ip link add br0 up type bridge")
    command(f"ip address add {SUBNET}.254/24 dev br0")
    for n in NUMBERS:
        command(f"ip netns add h{n}")
        command(f"ip link add h{n} up master br0 type veth peer name eth0 netns h{n}")
        for change in "link set lo up", "link set eth0 up", f"address add {SUBNET}.{n}/24 dev eth0":
            command(f"nsenter --net=/run/netns/h{n} ip {change}")


def deploy(number: int, settings: str) -> None:
    (HOME / f"{number}/broker.conf").write_text(settings)
    directory(number).parent.mkdir(exist_ok=True)
    shutil.move(HOME / str(number), directory(number))


def start(*numbers: int) -> None:
    for n in numbers:
        with open(f"{LOG}.{n}", "ab") as log:
            brokers[n] = subprocess.Popen(
                ["nsenter", f"--net=/run/netns/h{n}", TOPICFS, "broker", "--dir", str(n)],
                cwd=directory(n).parent, stdin=subprocess.DEVNULL, stderr=log)


def destroy(*numbers: int) -> None:
    pids = [serving(brokers[n].pid) for n in numbers]
    for n in numbers:
        brokers[n].kill()
    for n, pid in zip(numbers, pids, strict=True):
        brokers.pop(n).wait()
        wait_until(lambda pid=pid: has_ended(pid), STOP_S)
        command("umount -l", mount(n))
        shutil.rmtree(directory(n))


def await_healthy(cnt: int) -> None:
    script = (". admin/env; topicfs health && "
              "topicfs file cat cluster/brokers | grep -c 'state=up.*kafka=1'")
    end = time.monotonic() + 60
    while (said := run(script, cwd=HOME, status=None, limit_s=60)) != (0, b"%d\n" % cnt):
        assert time.monotonic() < end, f"{cnt} brokers are not healthy: {said}"
        pause(0.2)


def produce() -> None:
    """Each batch logs in again, with the password that the application has at that moment."""
    while not ends.is_set():
        batch = [f"order {len(acknowledged) + i}" for i in range(20)]
        admin(f"{KCAT}$(cat shop.password) -P -t orders -X enable.idempotence=true "
              "-X sticky.partitioning.linger.ms=0", stdin="\n".join(batch).encode())
        acknowledged.extend(batch)
        ends.wait(0.1)


def await_load() -> None:
    """Waits for a batch that has begun after this call."""
    cnt = len(acknowledged)
    wait_until(lambda: len(acknowledged) >= cnt + 40 or not producer.is_alive(), 90, "the load")
    assert producer.is_alive(), "a record has failed"


def create_cluster() -> None:
    run(TOPICFS, "init", *(f"{SUBNET}.{n}" for n in NUMBERS[:3]), cwd=HOME)
    for n in NUMBERS[:3]:
        deploy(n, (HOME / f"{n}/broker.conf").read_text() + "journal.bytes=4194304\n"
               f"offsets.topic.num.partitions=4\nremote.storage.url=file://{STORE}\n")
    start(*NUMBERS[:3])
    await_healthy(3)
    admin(from_manual("backup.md", "echo 'set remote.storage.enable"))
    admin(f"topicfs init --add {SUBNET}.4")
    deploy(4, (directory(1) / "broker.conf").read_text())
    start(4)
    add = await_problem("broker-not-added", "brokers/4", mount=mount(1)).text.split("'")[1]
    admin(f"echo '{add}' | topicfs file write cluster/control")
    await_clear("broker-not-added", mount=mount(1))
    await_healthy(4)
    admin("echo old > shop.password; echo 'shop password=old' | topicfs file write cluster/users;"
          "echo 'create orders num.partitions=4' | topicfs file write cluster/control;"
          "echo 'allow User:shop read,write topic orders' | topicfs file write cluster/acls;"
          "topicfs file mkdir groups/billing")


def replace_disk() -> None:
    destroy(2)
    await_load()
    assert "broker.conf" in admin("topicfs init --replace 2")
    deploy(2, (directory(1) / "broker.conf").read_text())
    start(2)
    await_healthy(4)
    assert "stop=safe" in admin(
        f"topicfs prepare-stop --url https://{SUBNET}.2:8443;"
        f"topicfs file --url https://{SUBNET}.2:8443 cat cluster/controller")
    brokers[2].terminate()
    assert_eq(0, brokers[2].wait(STOP_S))
    start(2)
    await_healthy(4)


def renew_certificates() -> None:
    admin(from_manual("tls.md", "topicfs cert --reissue"))
    admin("topicfs init --renew")
    for n in NUMBERS:
        settings = (directory(n) / "broker.conf").read_text()
        shutil.copytree(HOME / f"renewed/{n}", directory(n), dirs_exist_ok=True)
        assert_eq(settings, (directory(n) / "broker.conf").read_text())
    for n in NUMBERS:
        renewed = (HOME / f"renewed/{n}/gateway.pem").read_text()
        for port in 8443, 9092:
            wait_until(lambda at=(f"{SUBNET}.{n}", port), pem=renewed:
                       ssl.get_server_certificate(at) == pem, 20, "the new certificate is served")


def rotate_password() -> None:
    admin("echo new > new.password")
    admin(from_manual("authentication.md", 'echo "shop password.next='))
    await_load()
    admin("cp new.password next; mv next shop.password")
    await_load()
    admin(from_manual("authentication.md", 'echo "shop password=$(cat new'))
    await_load()
    admin(f"{KCAT}old -L -m 1", status=1)


def commit_offsets() -> str:
    ends_now = re.findall(r"partition=(\d+) .* end=(\d+)",
                          admin("topicfs file cat topics/orders/status"))
    admin("topicfs file write groups/billing/commit",
          stdin="".join(f"orders {partition} {end}\n" for partition, end in ends_now).encode())
    assert all(int(end) for _, end in ends_now), ends_now
    return offsets()


def offsets() -> str:
    return admin("for p in 0 1 2 3; do topicfs file cat groups/billing/offsets/orders/$p; done")


def restore(settings: str) -> None:
    admin("topicfs init --replace 1 2 3 4")
    for n in NUMBERS:
        deploy(n, settings)
    said = run(from_manual("backup.md", "topicfs verify s3:"), cwd=directory(1).parent, limit_s=60)
    assert b"4@10.0.0.4:9311" in said and b"moves back" not in said, said
    start(1, 2, 3)
    wait_until(lambda: os.path.exists(mount(1) + "/health"), 60)
    await_problem("broker-down", "brokers/4", "has not joined yet", mount(1))
    start(4)
    await_healthy(4)


if not shutil.which("kcat"):
    skip("no kcat here")
os.environ["PATH"] = f"{os.path.dirname(TOPICFS)}:{os.environ['PATH']}"
for variable in "https_proxy", "HTTPS_PROXY", "all_proxy", "ALL_PROXY":
    os.environ.pop(variable, None)
HOME.mkdir()
STORE.mkdir()
create_network()
create_cluster()
acknowledged: list[str] = []
ends = threading.Event()
producer = threading.Thread(target=produce, daemon=True)
producer.start()
await_load()
replace_disk()
renew_certificates()
rotate_password()

committed_offsets, users = commit_offsets(), admin("topicfs file cat cluster/users")
await_load()
wanted = list(acknowledged)
assert "the backup is complete" in admin(from_manual("backup.md", "topicfs backup"))
await_load()
ends.set()
producer.join()
saved_settings = (directory(1) / "broker.conf").read_text()
destroy(*NUMBERS)

restore(saved_settings)
found = admin(f"{KCAT}new -C -t orders -e -q").splitlines()
assert len(found) == len(set(found)) and set(wanted) <= set(found) <= set(acknowledged)
assert_eq((committed_offsets, users), (offsets(), admin("topicfs file cat cluster/users")))
admin("echo later | topicfs file write topics/orders/0; topicfs backup")
print(f"{len(wanted)} records were acknowledged before the backup, and {len(found)} restored")
for process in brokers.values():
    process.terminate()
for process in brokers.values():
    assert_eq(0, process.wait(STOP_S))
