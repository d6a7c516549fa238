#!/usr/bin/env python3
# flags: alone timeout=180 long=containers
# The image serves Kafka, HTTP and the console from one volume, without root or capabilities. It
# does not listen on the network without tokens or the explicit setting, and SIGTERM stops it.
import tarfile

from container_checks import *
from t import *

LOCKED = ("--read-only", "--read-only-tmpfs=false", "--cap-drop=ALL",
          "--security-opt=no-new-privileges")


def check_contents(podman):
    assert os.path.getsize(podman.archive) < 40e6
    again = f"{podman.directory}/again.tar"
    call(f"{os.environ['SOURCE']}/packaging/tools/image", os.path.dirname(TOPICFS), again)
    call("cmp", podman.archive, again)
    with tarfile.open(podman.archive) as image:
        (manifest,) = json.load(image.extractfile("manifest.json"))
        with tarfile.open(fileobj=image.extractfile(manifest["Layers"][0])) as layer:
            names = layer.getnames()
    for package in ("libc6", "libfuse3-3", "libgnutls30", "libssl3", "libjose0", "libjansson4",
                    "libcurl4", "topicfs"):
        assert f"usr/share/doc/{package}/copyright" in names, package
    assert "usr/share/common-licenses/LGPL-2.1" in names
    # Both descriptions of the archive name the same image.
    identity = podman("images", "--quiet", "--no-trunc")
    for transport in "oci-archive", "docker-archive":
        podman("rmi", "--all")
        podman("pull", "--quiet", f"{transport}:{podman.archive}")
        assert_eq(identity, podman("images", "--quiet", "--no-trunc", podman.image), transport)


def assert_rejected(podman, regex, *variables):
    done = podman.run(*(f"--env={v}" for v in variables), podman.image, check=False)
    assert_eq(2, done.returncode, done.stderr.decode())
    assert re.search(regex, done.stderr.decode(), re.S), done.stderr


def check_anonymous(podman):
    options = (*LOCKED, "--volume=data:/data", "--env=TOPICFS_ANONYMOUS=true",
               "--env=TOPICFS_SET_NUM_PARTITIONS=3", "--env=TOPICFS_PORT=tcp://10.96.0.7:9092",
               podman.image)
    lines = [f"order {i}" for i in range(100)]
    podman.start("first", *options)
    wait_for_gateways(podman, "first")
    address = podman.address("first")
    produce(address, "orders", lines)
    assert_consumes(address, "orders", lines)
    assert_eq(3, len(broker_file(podman, "first", "topics/orders/status").splitlines()))
    assert "<html" in http(f"http://{address}:8080/")[1].lower()
    # Other containers reach the API by the container's name.
    podman.add_host("first", address)
    assert "orders" in http("http://first:8080/api/v1/topics")[1]
    assert "TOPICFS_PORT" not in podman.log("first")
    assert_eq(0, podman.stop("first"))
    assert "broker: ended" in podman.log("first")
    podman.run("--volume=data:/data", podman.image, "verify", "/data")

    podman.start("second", "--memory=300m", "--env=TOPICFS_LOG_LEVEL=debug", *options)
    wait_for_gateways(podman, "second")
    assert "sizing buffers for 300 MiB" in podman.log("second")
    assert_consumes(podman.address("second"), "orders", lines)


def check_tokens(podman):
    """Also checks the image's own defaults, since no option here drops a privilege."""
    tokens = podman.write("tokens", "annas-token 2001\nberts-token 2002\n")
    podman.start("secured", f"--volume={tokens}:/tokens:ro", "--env=TOPICFS_TOKENS=/tokens",
                 podman.image)
    wait_for_gateways(podman, "secured")
    pids = podman.pids("secured")
    assert_eq(4, len(pids), "the supervisor, the broker and two gateways")
    for pid in pids:
        with open(f"/proc/{pid}/status") as f:
            status = f.read()
        assert re.search(r"^Uid:(\t65532){4}$", status, re.M), status
        assert re.search(r"^CapEff:\t0+$", status, re.M), status
    address = podman.address("secured")
    assert_eq(401, http(f"http://{address}:8080/api/v1/topics")[0])
    assert_eq(201, http(f"http://{address}:8080/api/v1/topics", "annas-token",
                        post=b'{"name": "private"}')[0])
    produce(address, "private", ["one"], *login(2001, "annas-token"))
    assert_consumes(address, "private", ["one"], *login(2001, "annas-token"))
    # A login's topic is closed to the image's user, but not to root.
    cat = "secured", "topicfs", "file", "/data", "cat", "topics/private/0"
    assert b"has no describe permission" in call("podman", "exec", *cat, check=False).stderr
    assert_eq(b"one\n", call("podman", "exec", "--user=0", *cat).stdout)
    denied = call("kcat", "-b", address, "-P", "-t", "private", *login(2002, "berts-token"),
                  stdin=b"two\n", check=False)
    assert b"authorization failed" in denied.stderr, denied.stderr


with case_podman() as podman:
    check_contents(podman)
    assert_rejected(podman, "TOPICFS_TOKENS.*TOPICFS_ANONYMOUS=true")
    assert_rejected(podman, "TOPICFS_ANONYMOUS=true", "TOPICFS_ANONYMOUS=false")
    assert_rejected(podman, "TOPICFS_SET_NUM_PARTITONS.*num.partitions",
                    "TOPICFS_ANONYMOUS=true", "TOPICFS_SET_NUM_PARTITONS=3")
    check_anonymous(podman)
    check_tokens(podman)
