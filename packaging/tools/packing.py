"""For tools/image and tools/dist: collects the programs' libraries and their licenses."""
import glob
import io
import os
import re
import subprocess
import sys
import tarfile

SOURCE = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
# Debian's names that differ from OCI's.
ARCHITECTURES = {"ppc64el": "ppc64le", "i386": "386", "armhf": "arm"}
# The architectures that can be cross-built, and their triplets, by ELF machine number.
MACHINES = {62: ("amd64", "x86_64-linux-gnu"), 183: ("arm64", "aarch64-linux-gnu")}


def output_of(*argv: str) -> str:
    try:
        return subprocess.run(argv, stdout=subprocess.PIPE, text=True, check=True,
                              env=os.environ | {"LC_ALL": "C"}).stdout
    except (OSError, subprocess.CalledProcessError) as error:
        sys.exit(f"topicfs: cannot pack the programs: {error}")


def contents_of(path: str) -> bytes:
    with open(path, "rb") as f:
        return f.read()


class Archive:
    """A tar file in memory. Parent directories are added as needed, and all times are zero."""

    def __init__(self) -> None:
        self.entries: dict[str, tuple[tarfile.TarInfo, bytes]] = {}

    def add(self, path: str, data: bytes | None, mode: int = 0o644, uid: int = 0) -> None:
        """Adds a file, or a directory if data is None."""
        info = tarfile.TarInfo(path.lstrip("/"))
        info.type = tarfile.DIRTYPE if data is None else tarfile.REGTYPE
        info.mode, info.uid, info.gid, info.size = mode, uid, uid, len(data or b"")
        self.entries[info.name] = info, data or b""
        parent = os.path.dirname(info.name)
        if parent and parent not in self.entries:
            self.add(parent, None, 0o755)

    def encode(self) -> bytes:
        out = io.BytesIO()
        with tarfile.open(fileobj=out, mode="w") as tar:
            for _, (info, data) in sorted(self.entries.items()):
                tar.addfile(info, io.BytesIO(data))
        return out.getvalue()


class Build:
    """A build directory, and the root directory that has the libraries of its architecture."""

    def __init__(self, directory: str) -> None:
        self.directory, self.root, self.strip = directory, "", "strip"
        native = output_of("dpkg", "--print-architecture").strip()
        try:
            machine = int.from_bytes(contents_of(f"{directory}/topicfs")[18:20], "little")
        except OSError as error:
            sys.exit(f"topicfs: cannot pack the programs: {error}")
        architecture, self.triplet = MACHINES.get(machine) or (
            native, output_of("gcc", "-print-multiarch").strip())
        if architecture != native:
            self.root = os.path.realpath(f"{SOURCE}/build/sysroot-{architecture}")
            self.strip = f"{self.triplet}-strip"
        self.platform = {"architecture": ARCHITECTURES.get(architecture, architecture),
                         "os": "linux"}
        listing = query(self.root, "--search", f"*/lib/{self.triplet}/*.so*")
        self.packaged = {os.path.basename(line) for line in listing.splitlines()}

    def find_library(self, path: str) -> str | None:
        """Returns Debian's file. A compiler that was installed by hand can add a newer libstdc++,
        to which ldconfig then points the name."""
        for name in (self.root + path, f"{self.root}/usr{path}"):
            for file in glob.glob(glob.escape(name)) + sorted(glob.glob(glob.escape(name) + ".*")):
                if os.path.basename(os.path.realpath(file)) in self.packaged:
                    return file
        return None

    def add_libraries(self, program: str, found: dict[str, str]) -> None:
        """Adds the loader and the libraries of a program. `found` maps their paths in the image to
        their files. ldd cannot read a program of another architecture."""
        listing = output_of("readelf", "--program-headers", "--dynamic", "--wide", program)
        for loader in re.findall(r"program interpreter: (.+)\]", listing):
            found[loader] = self.root + loader
        for name in re.findall(r"\(NEEDED\).*\[(.+)\]", listing):
            if any(known.endswith("/" + name) for known in found):
                continue
            path = f"/lib/{self.triplet}/{name}"
            file = self.find_library(path)
            if not file:
                sys.exit(f"topicfs: {program} needs {name}, which no installed package has")
            found[path] = file
            self.add_libraries(file, found)

    def packages_of(self, files: list[str]) -> set[str]:
        """dpkg knows a file either below /lib or below /usr/lib. It fails for an unknown file."""
        patterns = ["*" + os.path.realpath(file).removeprefix(self.root).removeprefix("/usr")
                    for file in files]
        return set(re.findall(r"^(\S+): /", query(self.root, "--search", *patterns), re.M))


def query(root: str, *argv: str) -> str:
    return output_of("dpkg-query", f"--admindir={root}/var/lib/dpkg", *argv)


def add_copyrights(archive: Archive, prefix: str, roots: dict[str, str]) -> None:
    """Adds the licenses below PREFIX/share. `roots` maps each package to its root directory."""
    files = {f"/usr/share/doc/{package.split(':')[0]}/copyright": root
             for package, root in roots.items()}
    # Copyright files refer to the common licenses instead of quoting them.
    files |= dict.fromkeys(glob.glob("/usr/share/common-licenses/*"), "")
    for path, root in files.items():
        if not os.path.exists(root + path):
            sys.exit(f"topicfs: {root}{path} is missing; reinstall its package with documentation")
        archive.add(prefix + path.removeprefix("/usr"), contents_of(root + path))
    archive.add(f"{prefix}/share/doc/topicfs/copyright",
                contents_of(f"{SOURCE}/packaging/debian/copyright"))
    versions = [query(root, "--show", "--showformat", "${Package} ${Version} ${source:Package}\n",
                      package) for package, root in sorted(roots.items())]
    archive.add(f"{prefix}/share/doc/topicfs/packages", "".join(versions).encode())


def version() -> str:
    """A cross-built program cannot be asked for its version."""
    return contents_of(f"{SOURCE}/packaging/debian/changelog").decode().split()[1].strip("()")
