#!/usr/bin/env python3
# The programs of release 0.4.0 append without O_APPEND. Its commands work until the upgrade is
# finalized, and its gateways, thin mounts and clients of the socket also after that.
from thin import *
from web import Web

OLD = release("47e0a9ce")
ADMIN = "admins-0123456789"


def write(broker, status=0):
    run(OLD, "file", broker, "write", "topics/t/0", stdin=b"by command\n", status=status)


def check_gateway(web, name):
    assert_eq(204, web.post("users", {"name": name}).status)
    assert_eq(201, web.post("topics/t/messages", {"value": name}).status)


with open(CASE_DIR + "/tokens", "w", encoding="utf-8") as f:
    print(ADMIN, "0:0", file=f)
broker = Broker.__new__(Broker)
broker.binary = OLD
broker.__init__("--set", "upgrade.finalize=manual")
make_topic("t")
append("t/0", b"first\n")
append("../cluster/users", b"first uid=5000\n")
broker.stop()
broker.binary = TOPICFS
broker.start()
with broker, Web("--tokens", CASE_DIR + "/tokens", token=ADMIN, binary=OLD) as web:
    write(MNT)
    check_gateway(web, "anna")
    run(": > t/0", status=1)
    append("../cluster/control", b"finalize\n")
    wait_until(lambda: b'topicfs_gateways{gateway="http"} 1' in read("../metrics"))
    write(MNT, status=1)
    assert_errors_line(" EPERM .*topics/t/0: .*O_APPEND")
    write(DATA)
    web.close()
    check_gateway(web.another(ADMIN), "ben")
    make_topic("empty")
    with Gateway() as gateway:
        mount = ThinMount("m", gateway.url)
        mount.argv[0] = OLD
        with mount, opened(mount.path("topics/empty/0"), os.O_WRONLY) as fd:
            assert_errno("EPERM", os.open, mount.path("topics/t/0"), os.O_WRONLY)
            os.write(fd, b"before\n")
            gateway.stop()
            gateway.start()
            os.write(fd, b"after\n")
    assert_eq(b"before\nafter\n", read("empty/0"))
    assert_eq(b"first\nby command\nanna\nby command\nben\n", read("t/0"))
