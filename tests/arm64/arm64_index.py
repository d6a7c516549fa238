#!/usr/bin/env python3
# flags: timeout=300
# Podman finds an image for each architecture in the index, and loads this machine's by default.
from container_checks import *
from t import *

INDEX = os.environ["SOURCE"] + "/build/topicfs-index.tar"
ELF_MACHINES = {"amd64": 62, "arm64": 183}

with Podman(CASE_DIR + "/podman", os.environ["SOURCE"] + "/build") as podman:
    native = podman("images", "--quiet", "--no-trunc")
    podman("rmi", "--all")
    podman("load", "--quiet", "--input", INDEX)
    assert_eq(native, podman("images", "--quiet", "--no-trunc", podman.image))
    for architecture, machine in ELF_MACHINES.items():
        podman("rmi", "--all")
        image = podman("pull", "--quiet", "--arch", architecture, f"oci-archive:{INDEX}").strip()
        assert_eq(architecture, podman("inspect", "--format={{.Architecture}}", image).strip())
        with open(podman("image", "mount", image).strip() + "/usr/bin/topicfs", "rb") as f:
            assert_eq(machine, int.from_bytes(f.read(20)[18:], "little"), architecture)
        podman("image", "unmount", image)
