#!/usr/bin/env python3
# A directory from `topicfs init` serves clients behind NAT and under a name that has only IPv6.
# Its gateways keep their certificate rather than load that of another host.
import shutil
from pathlib import Path

from health import await_clear, await_problem
from hosts import command, enter_mount_namespace
from links import enter_network
from t import *

PUBLIC, PRIVATE = "192.0.2.77", "10.0.0.5"


def init(*hosts: str) -> Path:
    home = Path(CASE_DIR, hosts[0])
    home.mkdir()
    run(TOPICFS, "init", *hosts, cwd=home)
    return home


def start(home: Path) -> Broker:
    return Broker("--dir", f"{home}/1", "--set", "journal.bytes=0")


def is_served(home: Path) -> bool:
    kcat = ("kcat -L -m 1 -X security.protocol=SASL_SSL -X ssl.ca.location=admin/ca.pem -X "
            "sasl.mechanism=PLAIN -X sasl.username=root -X sasl.password=$(cat admin/password) "
            "-b $(sed -n 's/^--advertise //p' 1/options)")
    return not run(f". admin/env; '{TOPICFS}' file ls topics && {kcat}", cwd=home, status=None)[0]


def install(home: Path, host: str) -> None:
    run(TOPICFS, "cert", "admin/gateway-certs", f"gateway@{host}", cwd=home)
    for name in "gateway.pem", "gateway.key":
        shutil.copy(home / "admin/gateway-certs" / name, home / "1")


def behind_nat() -> None:
    home = init(PUBLIC)
    with start(home):
        wait_until(lambda: Path(LOG).read_text().count(": ready") >= 3, 20, "both gateways run")
        # The address appears only now, in place of a router that maps it.
        command(f"ip address add {PUBLIC}/32 dev lo")
        wait_until(lambda: is_served(home), 20, "clients are served")
    status, said = run(f"'{TOPICFS}' broker --dir 1 2>&1", cwd=init("10.9.9.9"), status=None)
    assert status == 1 and b"cannot listen on 10.9.9.9" in said, said
    shutil.rmtree(DATA)


def with_an_ipv6_name() -> None:
    home = init("six.test")
    with start(home) as broker:
        wait_until(lambda: is_served(home), 20, "clients are served")
        install(home, "other.test")
        for gateway in "http:8443", "kafka:9092":
            await_problem("certificate-mismatch", f"brokers/1/{gateway}", "the previous one stays")
        assert is_served(home)
        broker.restart()
        await_problem("certificate-mismatch", "brokers/1/kafka:9092", "six.test, so clients reject")
        install(home, "six.test")
        await_clear("certificate-mismatch")
        wait_until(lambda: is_served(home), 20, "clients are served")


if not shutil.which("kcat"):
    skip("no kcat here")
for variable in "https_proxy", "HTTPS_PROXY", "all_proxy", "ALL_PROXY":
    os.environ.pop(variable, None)
enter_network()
enter_mount_namespace()
command(f"ip address add {PRIVATE}/32 dev lo")
command("ip address add fd00:7::1/128 dev lo nodad")
Path("names").write_text("127.0.0.1 localhost\nfd00:7::1 six.test\n10.0.0.8 a.test b.test\n"
                         f"10.0.0.9 c.test\n{PRIVATE} here.test\n")
command("mount --bind", CASE_DIR + "/names", "/etc/hosts")
listed = init("a.test", "b.test", "c.test", "10.0.0.8", "here.test", "six.test") / "admin/brokers"
assert_eq(["9311", "9312", "9311", "9313", "9311", "9312"],
          re.findall(r":(\d+)", listed.read_text()))
behind_nat()
with_an_ipv6_name()
