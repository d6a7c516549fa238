"""Runs a case on a real Kubernetes node (kubernetes_node), and installs the Helm chart there.

    enter_node(has_dns_cache=True)
    create_namespace("streams", "restricted")
    create_certificates("streams", 3)
    install("topicfs", "streams", {"certificatesSecret": "certs", "anonymous": True})
    wait_for_rollout("streams")
"""
import glob
import json
import os
import shutil
import subprocess
import sys
import tempfile

from containers import SOURCE, call
from t import CASE_DIR, TOPICFS, pause, serving, skip, wait_until

CHART = SOURCE + "/packaging/deploy/helm/topicfs"
NODE = SOURCE + "/tests/lib/servers/kubernetes_node"
NAME_SERVERS = {"with a DNS cache": "127.0.0.2", "without a DNS cache": "127.0.0.3"}
POD_S = 240
ROLLOUT_S = 600


def print_logs(directory):
    for path in glob.glob(f"{directory}/log/*") + glob.glob(f"{directory}/var/log/pods/*/*/*.log"):
        with open(path, errors="replace") as f:
            print(f"--- {path}\n{f.read()[-4000:]}")


def enter_node(has_dns_cache):
    """Starts a node with the image, and runs this case again inside it. Only that run returns."""
    if "TOPICFS_TEST_NODE" in os.environ:
        return
    if os.geteuid():
        skip("only root can create the namespaces")
    if not os.path.isdir("/sys/fs/cgroup/memory"):
        skip("the Kubernetes node needs cgroup v1")
    # The node's directory must not contain a space, as CASE_DIR does.
    directory = tempfile.mkdtemp(prefix="topicfs-node-", dir="/tmp")
    image = f"{CASE_DIR}/image.tar"
    for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
        del os.environ[name]
    os.environ.update(PATH=f"{SOURCE}/build/kubernetes/bin:{os.environ['PATH']}",
                      DNS_CACHE="yes" if has_dns_cache else "no", TOPICFS_TEST_NODE=directory)
    call(f"{SOURCE}/packaging/tools/image", os.path.dirname(TOPICFS), image)
    status = 1
    try:
        call(NODE, "up", directory, limit_s=330)
        call(NODE, "import", directory, image)
        status = subprocess.call([NODE, "run", directory, sys.executable, "-u", *sys.argv])
    finally:
        if status:
            print_logs(directory)
        call(NODE, "down", directory, limit_s=120)
        shutil.rmtree(directory)
        os.unlink(image)
    sys.exit(status)


def wait_for(condition, what, limit_s=POD_S):
    """Like wait_until(), but checks less often, because each check starts kubectl."""
    return wait_until(lambda: condition() or pause(1), limit_s, what)


def write_file(name, text):
    with open(f"{CASE_DIR}/{name}", "w") as f:
        f.write(text)
        return f.name


def kubectl(*argv, **options):
    return call("kubectl", *argv, **options).stdout.decode()


def fetch(namespace, *what):
    return json.loads(kubectl("-n", namespace, "get", "-o", "json", *what))


def create(body):
    kubectl("create", "-f", "-", stdin=json.dumps(body).encode())


def create_namespace(name, security_level):
    create({"apiVersion": "v1", "kind": "Namespace", "metadata": {
        "name": name, "labels": {"pod-security.kubernetes.io/enforce": security_level}}})


def create_secret(namespace, name, files):
    kubectl("-n", namespace, "create", "secret", "generic", name,
            *(f"--from-file={key}={path}" for key, path in files.items()))


def domain(namespace):
    return f"topicfs-brokers.{namespace}.svc.cluster.local"


def create_certificates(namespace, count):
    """Creates the Secret `certs` for the release `topicfs`, and returns the directory."""
    certs = f"{CASE_DIR}/certs-{namespace}"
    call(TOPICFS, "cert", certs,
         *(f"{i + 1}@topicfs-{i}.{domain(namespace)}" for i in range(count)))
    create_secret(namespace, "certs",
                  {name: f"{certs}/{name}" for name in os.listdir(certs) if name != "ca.key"})
    return certs


def install(name, namespace, values, check=True):
    return call("helm", "install", name, CHART, "--namespace", namespace, "--values",
                write_file("values.json", json.dumps(values)), check=check)


def wait_for_pods(namespace, component, count):
    def pods():
        found = fetch(namespace, "pods", "-l", f"app.kubernetes.io/component={component}")["items"]
        return len(found) == count and found
    return wait_for(pods, f"{count} pods of the {component}")


def is_ready(pod):
    return any(c["type"] == "Ready" and c["status"] == "True"
               for c in pod["status"].get("conditions", []))


def wait_for_rollout(namespace):
    """Waits until all brokers have the current template and are ready."""
    def is_done():
        brokers = fetch(namespace, "statefulset", "topicfs")
        status, count = brokers["status"], brokers["spec"]["replicas"]
        return (status.get("observedGeneration") == brokers["metadata"]["generation"]
                and status.get("updatedReplicas") == status.get("readyReplicas") == count)
    wait_for(is_done, f"the brokers of {namespace} are ready", ROLLOUT_S)


def pod_file(namespace, pod, path):
    return kubectl("-n", namespace, "exec", pod, "--", "topicfs", "file", "/data", "cat", path)


def broker_pid(namespace, pod):
    """The process that serves in the pod. The container's first process is its supervisor."""
    (container,) = fetch(namespace, "pod", pod)["status"]["containerStatuses"]
    tasks = call("ctr", "-n", "k8s.io", "tasks", "list").stdout.decode().split()
    return serving(int(tasks[tasks.index(container["containerID"].split("//")[1]) + 1]))
