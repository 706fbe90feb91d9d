"""A separate clusterd installation for each lab node, so versions can differ."""

import shutil
import sys
import sysconfig
import venv

from scripts.lab.cluster import Cluster

LAUNCHERS = {"clusterd": "clusterd.daemon.main", "clusterctl": "clusterd.cli.main"}


class Installation:
    """A virtual environment that borrows its dependencies from the running Python."""

    def __init__(self, prefix):
        venv.create(prefix, symlinks=True)
        self.bin = prefix / "bin"
        self._agents = prefix / "lib/ocf/resource.d/clusterd"
        self._packages = prefix / "lib/python{}.{}/site-packages".format(
            *sys.version_info
        )
        # Entries of a .pth file come after site-packages, so our own copy wins.
        borrowed = sysconfig.get_path("purelib")
        (self._packages / "dependencies.pth").write_text(f"{borrowed}\n")
        for name, module in LAUNCHERS.items():
            (self.bin / name).write_text(
                f"#!{self.bin / 'python'}\n"
                f"import sys\nfrom {module} import main\nsys.exit(main())\n"
            )
            (self.bin / name).chmod(0o755)

    def install(self, tree):
        """Replace the package and its agents in place, as `pip install` does."""
        for source, target in (
            (tree / "clusterd", self._packages / "clusterd"),
            (tree / "resource_agents", self._agents),
        ):
            shutil.rmtree(target, ignore_errors=True)
            shutil.copytree(source, target)


class MixedCluster(Cluster):
    """A lab cluster whose nodes each run their own installation."""

    def __init__(self, lab, tree):
        super().__init__(lab)
        self.installations = {}
        for node in lab.nodes:
            installation = Installation(lab.directory / f"{node.name}-venv")
            installation.install(tree)
            self.installations[node.name] = installation

    def launch(self, node):
        """Start the node's own daemon, which finds its own agents."""
        daemon = self.installations[node.name].bin / "clusterd"
        return node.spawn([str(daemon)], self.log_of(node))

    def ctl(self, node, *words, check=True, timeout=60.0):
        """Run the node's own `clusterctl`."""
        program = self.installations[node.name].bin / "clusterctl"
        return node.run([str(program), *words], check=check, timeout=timeout)


def install_service(host):
    """Run `clusterd install` of the running Python on a SystemdHost.

    The host needs `sys.prefix` and `sys.base_prefix` as bind mounts.
    """
    code, output = host.run(f"{sys.prefix}/bin/clusterd", "install", timeout=120.0)
    assert code == 0, output
    return output
