"""Finding and downloading the programs of a database."""

import shutil
from dataclasses import replace
from pathlib import Path

import pytest
from click.testing import CliRunner

from replication.cli import main
from replication.engines.engine import Package
from replication.engines.install import packages
from replication.errors import ConfigError

PACKAGE = Package(
    programs=("served",),
    debian=("served-server",),
    version=("served", "--version"),
    version_min=(2, 10),
    memory_mb=1,
    start_s=1,
)
FAKE_APT_GET = """#!/bin/sh
if [ "$1" = install ]; then
  printf 'Inst served-server (2.9.1 stable)\\nInst libold [1] (2 stable)\\nConf served-server\\n'
else
  echo "$2" > "$2.deb"
fi
"""
FAKE_DPKG_DEB = """#!/bin/sh
mkdir -p usr/bin usr/lib/served
printf '#!/bin/sh\\necho served 2.9.1' > usr/lib/served/served
chmod +x usr/lib/served/served
ln -s /usr/lib/served/served usr/bin/served
"""


@pytest.fixture
def machine(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Return a PATH folder with a fake, offline apt that offers one package."""
    tools = tmp_path / "tools"
    tools.mkdir()
    monkeypatch.setenv("PATH", f"{tools}:/bin:/usr/bin")
    monkeypatch.setattr(packages, "CACHE", tmp_path / "cache")
    write_script(tools / "apt-get", FAKE_APT_GET)
    write_script(tools / "dpkg-deb", FAKE_DPKG_DEB)
    return tools


def write_script(path: Path, text: str) -> None:
    path.write_text(text)
    path.chmod(0o755)


def test_package_is_downloaded_unpacked_and_checked(machine: Path) -> None:
    assert packages.find_installation("served", PACKAGE).missing == ("served",)
    missing = packages.missing_debian_packages("served", PACKAGE)
    assert missing == ["served-server"]
    steps = list(packages.download_package("served", PACKAGE, missing))
    assert steps == ["downloading served-server", "checking the installation"]
    assert packages.missing_debian_packages("served", PACKAGE) == []
    installation = packages.find_installation("served", PACKAGE)
    assert installation.missing == ()
    assert installation.root == packages.CACHE / "served"
    assert packages.detect_version(PACKAGE, installation) == "2.9.1"


JARS = Package(
    programs=(),
    java=(17, 23),
    debian=("jre-headless",),
    maven=("org.served:served:1.2",),
    memory_mb=1,
    start_s=1,
)
FAKE_DPKG_DEB_WITH_JAVA = """#!/bin/sh
mkdir -p usr/bin
cat > usr/bin/java <<'END'
#!/bin/sh
echo 'openjdk version "17.0.15"' >&2
END
cat > usr/bin/mvn <<'END'
#!/bin/sh
if [ "$1" = --version ]; then echo 3.8.7; exit; fi
mkdir jars
echo "$MAVEN_OPTS" > jars/served-1.2.jar
END
chmod +x usr/bin/java usr/bin/mvn
"""


def test_maven_and_java_are_downloaded_if_missing_or_too_new(
    machine: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for tool in ("sh", "mkdir", "chmod", "cat"):
        (machine / tool).symlink_to(str(shutil.which(tool)))
    monkeypatch.setenv("PATH", str(machine))
    monkeypatch.setattr(packages, "MAVEN", replace(packages.MAVEN, folders=()))
    write_script(machine / "dpkg-deb", FAKE_DPKG_DEB_WITH_JAVA)
    write_script(machine / "java", "#!/bin/sh\necho 'openjdk version \"25.0.3\"' >&2")
    assert packages.find_installation("served", JARS).missing == ("Java 17 to 23", *JARS.maven)
    wanted = packages.packages_to_download("served", JARS)
    assert list(wanted) == ["maven", "served"]
    for name, package in wanted.items():
        debian = packages.missing_debian_packages(name, package)
        assert len(
            list(packages.download_package(name, package, debian))
        ) == packages.count_download_steps(package, debian)
    shutil.rmtree(packages.CACHE / "maven")
    assert packages.packages_to_download("served", JARS) == {}, (
        "Maven is not needed once the jars exist"
    )
    installation = packages.find_installation("served", JARS)
    [fetched_by] = (installation.root / "jars").iterdir()
    assert "trustStore=" in fetched_by.read_text()


def test_versions_are_compared_as_numbers() -> None:
    assert packages.is_version_too_old(PACKAGE, "2.9.1")
    assert not packages.is_version_too_old(PACKAGE, "2.10")
    assert not packages.is_version_too_old(PACKAGE, "")


@pytest.mark.parametrize(
    ("name", "text", "why"),
    [
        ("apt-get", "#!/bin/sh\necho 'no such package' >&2; exit 100", "no such package"),
        ("dpkg-deb", "#!/bin/sh\n", "served was downloaded, but served is still missing"),
    ],
)
def test_failed_download_reports_the_reason_and_leaves_no_files(
    machine: Path, name: str, text: str, why: str
) -> None:
    write_script(machine / name, text)
    with pytest.raises(packages.DownloadFailed, match=why):
        list(packages.download_package("served", PACKAGE, ["served-server"]))
    assert list(packages.CACHE.iterdir()) == []


def test_every_system_is_listed() -> None:
    output = CliRunner().invoke(main, ["systems"]).output
    for name in ("raft", "dynamo", "etcd"):
        assert f" {name} " in output


def test_built_in_backend_is_not_downloaded() -> None:
    result = CliRunner().invoke(main, ["systems", "--get", "raft"])
    assert result.exit_code == 2
    assert "raft is built in" in result.output


FAKE_MICROMAMBA = """#!/bin/sh
[ "$1 $3 $5 $6 $7" = "create --prefix --channel conda-forge --override-channels" ] || exit 3
mkdir -p "$4/bin"
printf '#!/bin/sh\\necho served 3.0.0' > "$4/bin/$8"
chmod +x "$4/bin/$8"
"""


def test_newest_release_replaces_the_cached_one(machine: Path) -> None:
    list(packages.download_package("served", PACKAGE, ["served-server"]))
    newer = replace(PACKAGE, conda=("served",))
    write_script(machine / "micromamba", FAKE_MICROMAMBA)
    steps = list(packages.download_newest_release("served", newer))
    assert steps == ["downloading served", "checking the installation"]
    assert packages.detect_version(newer, packages.find_installation("served", newer)) == "3.0.0"
    # A failed download keeps the existing installation.
    write_script(machine / "micromamba", "#!/bin/sh\necho no such package >&2; exit 1")
    with pytest.raises(packages.DownloadFailed, match="no such package"):
        list(packages.download_newest_release("served", newer))
    assert packages.detect_version(newer, packages.find_installation("served", newer)) == "3.0.0"
    assert [folder.name for folder in packages.CACHE.iterdir()] == ["served"]


def test_newest_release_needs_a_conda_client_and_package(machine: Path) -> None:
    with pytest.raises(
        packages.DownloadFailed, match="micromamba, mamba or conda, but none is installed"
    ):
        list(packages.download_newest_release("served", replace(PACKAGE, conda=("served",))))
    with pytest.raises(ConfigError, match="conda-forge has no newer release"):
        list(packages.download_newest_release("served", PACKAGE))
