#!/usr/bin/env python3
# flags: timeout=300 long=archive
# Everything works from the archive in a root with only busybox, and in Debian 11 and 13. Only
# Debian 13 has a glibc that is new enough.
import socket
import ssl
import threading

from roots import *
from s3_server import BUCKET, KEY, SECRET, S3Server
from web import Client

NAME = "server.test"
# Each root keeps its trusted authorities where some distribution does.
ROOTS = {"busybox": "/etc/ssl/ca-bundle.pem",
         "bullseye": "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
         "trixie": "/etc/ssl/certs/ca-certificates.crt"}
KEYS = {"AWS_ACCESS_KEY_ID": KEY, "AWS_SECRET_ACCESS_KEY": SECRET}


def serve_dns(server: socket.socket) -> None:
    """Every name has the address 127.0.0.1, and no other record."""
    while True:
        query, client = server.recvfrom(512)
        question = query[12:query.index(0, 12) + 5]
        answers = [b"\xc0\x0c\0\1\0\1\0\0\0\0\0\4\x7f\0\0\1"] * question.endswith(b"\0\1\0\1")
        server.sendto(query[:2] + b"\x81\x80\0\1\0" + bytes([len(answers), 0, 0, 0, 0]) + question
                      + b"".join(answers), client)


def libraries(root: Root, pid: int) -> set[str]:
    with open(f"/proc/{pid}/maps", encoding="utf-8") as f:
        return set(re.findall(re.escape(root.path) + r"(/.*\.so.*)", f.read()))


def check_process(root: Root, pid: int, directory: str, has_glibc: bool) -> None:
    loaded = libraries(root, pid)
    assert f"{directory}/lib/bundled/libcrypto.so.3" in loaded, loaded
    assert_eq(not has_glibc, f"{directory}/lib/bundled/glibc/libc.so.6" in loaded, loaded)


def children(pid: int) -> dict[int, str]:
    """Returns their names, as pgrep sees them."""
    listed = run("pgrep", "--list-name", "--parent", str(pid), cwd="/").decode()
    return {int(child): name for child, name in map(str.split, listed.splitlines())}


def check_commands(root: Root) -> None:
    """`work`, `pipe` and `sandbox` pass on the environment, including what a shell would drop or a
    loader would use."""
    env = {"LD_LIBRARY_PATH": "/nowhere", "not-a-name": "x"}
    root.run("cd /a/mnt; mkdir topics/out groups/w groups/p; echo mode=queue > groups/w/config;"
             "echo commit=manual > groups/p/config")
    root.output("topicfs", "pipe", "--mount", "/a/mnt", "--once", "--allow-unread", "p", "t", "out",
                "--", "env", env=env)
    worked = root.output("topicfs", "work", "--mount", "/a/mnt", "--once", "w", "t", "--", "env",
                         env=env)
    sandboxed = root.output("topicfs", "sandbox", "--", "env", env=env)
    assert "\nTOPICFS_MOUNT=" in sandboxed, sandboxed
    documented = ("TOPICFS_(JOB_|MOUNT|URL|DATA|TOKEN_FILE)|"
                  "KAFKA_BOOTSTRAP_SERVERS|SCHEMA_REGISTRY_URL")
    for said in worked, sandboxed, root.read("/a/mnt/topics/out/0"):
        got = dict(line.split("=", 1) for line in said.splitlines() if " WARN " not in line)
        assert_eq(ENVIRONMENT | env, {name: value for name, value in got.items()
                                      if not re.match(documented, name)})


def check_groups(root: Root, log: str, has_glibc: bool) -> None:
    """anna is in group 2000 only through an NSS module. Without getent, her groups are unknown,
    and the deny rule must apply all the same."""
    root.write("/a/mnt/cluster/acls", "deny Group:2000 read topic t\n", "a")
    client = Client(8080, "a" * 32)
    assert_eq(403, client.get("topics/t/messages").status)
    client.close()
    assert_eq(not has_glibc, 'ignoring "extrausers" for group' in log, log)


def check_mirror(root: Root) -> None:
    """The link verifies the source's brokers and registry with the host's authorities, and so does
    a thin client. A final dot is not part of the name in a certificate."""
    with broker(root, "/b", "--kafka", "127.0.0.1:9093", "--advertise", f"{NAME}:9093", "--http",
                "127.0.0.1:8443", "--tls-cert", "/certs/s.pem", "--tls-key", "/certs/s.key",
                "--anonymous"):
        assert "thin clients need a login" in root.output(
            "topicfs", "file", "--url", f"https://{NAME}.:8443", "ls", "topics", status=1)
        root.run("cd /b/mnt; mkdir topics/m; echo copied >> topics/m/0")
        root.run("cd /b/mnt/schemas; mkdir m-value; echo '{\"type\":\"string\"}' > m-value/1")
        root.run("mkdir /a/mnt/links/b")
        root.write("/a/mnt/links/b/config", f"bootstrap.servers={NAME}.:9093\ntopics=m\n"
                   f"security.protocol=SSL\nschema.registry.url=https://{NAME}:8443\n")
        root.write("/a/mnt/links/b/control", "start\n")
        for path, text in ("topics/m/0", "copied"), ("schemas/m-value/1", "string"):
            wait_until(lambda: os.path.exists(f"{root.path}/a/mnt/{path}")
                       and text in root.read(f"/a/mnt/{path}"), 30, path)
        root.write("/a/mnt/links/b/control", "pause\n")


def check_upgrades(root: Root, supervisor: int, has_glibc: bool) -> None:
    def reload(directory: str) -> None:
        root.output("topicfs", "reload", "/a/mnt")
        os.write(fd, b"reloaded\n")
        [pid] = [pid for pid, name in children(supervisor).items() if name == "topicfs"]
        check_process(root, pid, directory, has_glibc)

    def kill(pid: int) -> None:
        os.kill(pid, signal.SIGKILL)
        wait_until(lambda: has_ended(pid))

    root.run("mkdir /a/mnt/topics/u")
    with opened(root.path + "/a/mnt/topics/u/0", os.O_WRONLY | os.O_APPEND) as fd:
        root.unpack(ARCHIVE, "/opt/2")
        root.run("rm /opt/topicfs; ln -s 2 /opt/topicfs")
        reload("/opt/2")
        root.run("rm -r /opt/1 /opt/topicfs; mv /opt/2 /opt/old")
        root.unpack(ARCHIVE, "/opt/topicfs")
        reload("/opt/topicfs")
        # The broker crashes after its directory was deleted, and before any reload.
        root.run("rm -r /opt/topicfs; mv /opt/old /opt/topicfs")
        for pid in children(supervisor):
            kill(pid)
        os.write(fd, b"killed\n")
    assert_eq("reloaded\nreloaded\nkilled\n", root.read("/a/mnt/topics/u/0"))
    wait_until(lambda: run("curl", "-sf", "127.0.0.1:8080/livez", status=None, cwd="/")[0] == 0)


def check_user(root: Root) -> None:
    """An ordinary user mounts with a fusermount3 that only PATH leads to."""
    root.run("mkdir /opt/tools; mv /bin/fusermount3 /opt/tools")
    env = {"PATH": ENVIRONMENT["PATH"] + ":/opt/tools"}
    with broker(root, "/tmp/anna", uid=1001, env=env):
        assert_eq("x\n", root.run("cd /tmp/anna/mnt/topics; mkdir t; echo x >> t/0; cat t/0",
                                  uid=1001))
    root.run("cd /tmp/anna; topicfs init localhost", uid=1001)
    with broker(root, "/tmp/anna/1", "--dir", "/tmp/anna/1", uid=1001, env=env) as (_, said):
        wait_until(lambda: said().count(": ready") == 3, READY_S, "the gateways are ready")
        assert "state=up" in root.run(". /tmp/anna/admin/env; topicfs file cat cluster/brokers",
                                      uid=1001)


def check(name: str, ca_file: str) -> None:
    root, has_glibc = Root(name), name == "trixie"
    root.unpack(ARCHIVE, "/opt/1")
    root.run("ln -s 1 /opt/topicfs; ln -s ../opt/topicfs/bin/topicfs /tmp/link; /tmp/link --help;"
             f"cd /opt/1/bin; ./topicfs cert /certs s@{NAME}; cp topicfs /tmp/copy")
    assert "link to bin/topicfs" in root.output("/tmp/copy", status=127)
    for page in "topicfs", "topicfs-http":
        assert ".SH SYNOPSIS" in root.read(f"/opt/1/share/man/man1/{page}.1")
    assert "Copyright" in root.read("/opt/1/share/doc/libc6/copyright")
    root.write(ca_file, root.read("/certs/ca.pem"))
    root.write("/etc/resolv.conf", "nameserver 127.0.0.1\n")
    root.write("/etc/passwd", "anna:x:1001:1001::/:/bin/sh\n", "a")
    root.write("/etc/nsswitch.conf", "passwd: files\ngroup: files [SUCCESS=merge] extrausers\n")
    root.write("/var/lib/extrausers/group", "team:x:2000:anna\n")
    root.write("/tokens", f"{'a' * 32} anna\n")
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(root.path + "/certs/s.pem", root.path + "/certs/s.key")
    with S3Server(tls) as s3, broker(
            root, "/a", "--kafka", "default", "--http", "default", "--tokens", "/tokens",
            "--set", f"remote.storage.url=s3://{BUCKET}/x",
            "--set", f"remote.storage.endpoint=https://{NAME}:{s3.port}", env=KEYS) as (a, said):
        check_process(root, a.pid, "/opt/1", has_glibc)
        assert_eq({"topicfs", "topicfs-http", "topicfs-kafka"}, set(children(a.pid).values()))
        root.run("cd /a/mnt; echo create t remote.storage.enable=true remote.upload.interval.ms=1"
                 " >> cluster/control; echo one >> topics/t/0; chown 1001 topics/t")
        assert_eq(b"one\n", run("kcat", "-b", "127.0.0.1", "-X", "security.protocol=sasl_plaintext",
                                "-X", "sasl.mechanism=PLAIN", "-X", "sasl.username=anna", "-X",
                                "sasl.password=" + "a" * 32, "-C", "-t", "t", "-c1", cwd="/"))
        wait_until(lambda: s3.objects, 30, "an upload")
        check_commands(root)
        check_groups(root, said(), has_glibc)
        check_mirror(root)
        check_upgrades(root, a.pid, has_glibc)
    if name != "busybox":
        check_user(root)


enter_namespaces()
ARCHIVE = native_archive()
allow_log("was killed by signal 9")
dns = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
dns.bind(("127.0.0.1", 53))
threading.Thread(target=serve_dns, args=(dns,), daemon=True).start()
for root_name, trusted in ROOTS.items():
    print(root_name, flush=True)
    check(root_name, trusted)
