#!/usr/bin/env python3
# flags: alone timeout=300 long=containers
# Both compose files work for clients on the host and in the containers' network. The three brokers
# find each other by host name, and survive the replacement of one with a new IP address.
from container_checks import *
from t import *


def compose(file, *argv):
    run_options = " ".join(podman.run_options)
    call("podman-compose", f"--podman-run-args={run_options}", "--project-name", file, "--file",
         f"{os.environ['SOURCE']}/packaging/deploy/compose/{file}.yaml", *argv,
         cwd=podman.directory,
         limit_s=120)


def advertised(bootstrap):
    metadata = json.loads(call("kcat", "-b", bootstrap, "-L", "-J").stdout)
    return sorted(broker["name"] for broker in metadata["brokers"])


def check_single():
    compose("single", "up", "--detach")
    wait_for_gateways(podman, "single_topicfs_1")
    podman.add_host("topicfs", podman.address("single_topicfs_1"))
    produce("127.0.0.1:9092", "orders", ["from the host"])
    produce("topicfs:19092", "orders", ["from a container"])
    assert_consumes("127.0.0.1:9092", "orders", ["from the host", "from a container"])
    assert_eq(["127.0.0.1:9092"], advertised("127.0.0.1:9092"))
    assert_eq(["topicfs:19092"], advertised("topicfs:19092"))
    wait_for_200("http://localhost:8080/api/v1/topics/orders")
    compose("single", "down")


def container(node):
    return f"cluster_broker{node}_1"


def wait_for_cluster():
    for node in 1, 2, 3:
        wait_for_200(f"http://127.0.0.1:{8079 + node}/readyz")
        podman.add_host(f"broker{node}", podman.address(container(node)))
    wait_until(lambda: len(advertised("127.0.0.1:9092")) == 3, WAIT_S, "three gateways")


def check_cluster():
    lines = [f"order {i}" for i in range(300)]
    compose("cluster", "up", "--detach")
    wait_for_cluster()
    assert_eq([f"127.0.0.1:{9091 + n}" for n in (1, 2, 3)], advertised("127.0.0.1:9092"))
    wait_until(lambda: advertised("broker2:19092") == [f"broker{n}:19092" for n in (1, 2, 3)])
    podman("exec", "--interactive", container(1), "topicfs", "file", "/data", "write",
           "cluster/control", stdin=b"create orders num.partitions=6\n")
    produce("127.0.0.1:9092", "orders", lines[:100])

    old_address = podman.address(container(2))
    podman("rm", "--force", "--time=0", container(2))
    podman("run", *podman.run_options, "--detach", "--network=cluster_default",
           f"--ip={old_address}", podman.image, "broker", "--data=/data")
    produce("127.0.0.1:9092", "orders", lines[100:200])
    compose("cluster", "up", "--detach", "--no-recreate", "broker2")
    wait_for_cluster()
    assert podman.address(container(2)) != old_address
    wait_for_replicas(podman, container(2), "orders")

    # The quorum and every write now depend on the replacement.
    podman("rm", "--force", "--time=0", container(1))
    produce("broker2:19092", "orders", lines[200:])
    assert_consumes("127.0.0.1:9093", "orders", lines)


with case_podman() as podman:
    check_single()
    check_cluster()
