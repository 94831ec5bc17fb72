"""Where the programs of a database are, and how they are fetched."""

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
FETCHES = """#!/bin/sh
if [ "$1" = install ]; then
  printf 'Inst served-server (2.9.1 stable)\\nInst libold [1] (2 stable)\\nConf served-server\\n'
else
  echo "$2" > "$2.deb"
fi
"""
UNPACKS = """#!/bin/sh
mkdir -p usr/bin usr/lib/served
printf '#!/bin/sh\\necho served 2.9.1' > usr/lib/served/served
chmod +x usr/lib/served/served
ln -s /usr/lib/served/served usr/bin/served
"""


@pytest.fixture
def machine(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Return the folder of programs of a machine whose apt has one package, and no network."""
    tools = tmp_path / "tools"
    tools.mkdir()
    monkeypatch.setenv("PATH", f"{tools}:/bin:/usr/bin")
    monkeypatch.setattr(packages, "CACHE", tmp_path / "cache")
    program(tools / "apt-get", FETCHES)
    program(tools / "dpkg-deb", UNPACKS)
    return tools


def program(path: Path, text: str) -> None:
    path.write_text(text)
    path.chmod(0o755)


def test_a_package_is_fetched_unpacked_and_tried(machine: Path) -> None:
    assert packages.find("served", PACKAGE).missing == ("served",)
    lacking = packages.debian_packages("served", PACKAGE)
    assert lacking == ["served-server"]
    done = list(packages.fetch("served", PACKAGE, lacking))
    assert done == ["fetching served-server", "looking whether it works"]
    assert packages.debian_packages("served", PACKAGE) == []
    place = packages.find("served", PACKAGE)
    assert place.missing == ()
    assert place.root == packages.CACHE / "served"
    assert packages.version(PACKAGE, place) == "2.9.1"


JARS = Package(
    programs=(),
    java=(17, 23),
    debian=("jre-headless",),
    maven=("org.served:served:1.2",),
    memory_mb=1,
    start_s=1,
)
BRINGS_JAVA = """#!/bin/sh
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


def test_maven_and_java_are_fetched_where_they_are_missing_or_too_new(
    machine: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for tool in ("sh", "mkdir", "chmod", "cat"):
        (machine / tool).symlink_to(str(shutil.which(tool)))
    monkeypatch.setenv("PATH", str(machine))
    monkeypatch.setattr(packages, "MAVEN", replace(packages.MAVEN, folders=()))
    program(machine / "dpkg-deb", BRINGS_JAVA)
    program(machine / "java", "#!/bin/sh\necho 'openjdk version \"25.0.3\"' >&2")
    assert packages.find("served", JARS).missing == ("Java 17 to 23", *JARS.maven)
    wanted = packages.to_fetch("served", JARS)
    assert list(wanted) == ["maven", "served"]
    for name, package in wanted.items():
        debian = packages.debian_packages(name, package)
        assert len(list(packages.fetch(name, package, debian))) == packages.steps(package, debian)
    shutil.rmtree(packages.CACHE / "maven")
    assert packages.to_fetch("served", JARS) == {}, "nobody needs Maven any more"
    place = packages.find("served", JARS)
    [fetched_by] = (place.root / "jars").iterdir()
    assert "trustStore=" in fetched_by.read_text()


def test_versions_are_compared_as_numbers() -> None:
    assert packages.is_old(PACKAGE, "2.9.1")
    assert not packages.is_old(PACKAGE, "2.10")
    assert not packages.is_old(PACKAGE, "")


@pytest.mark.parametrize(
    ("name", "text", "why"),
    [
        ("apt-get", "#!/bin/sh\necho 'no such package' >&2; exit 100", "no such package"),
        ("dpkg-deb", "#!/bin/sh\n", "served lacks served all the same"),
    ],
)
def test_what_went_wrong_is_said_and_nothing_is_left(
    machine: Path, name: str, text: str, why: str
) -> None:
    program(machine / name, text)
    with pytest.raises(packages.NotFetched, match=why):
        list(packages.fetch("served", PACKAGE, ["served-server"]))
    assert list(packages.CACHE.iterdir()) == []


def test_every_system_is_listed() -> None:
    told = CliRunner().invoke(main, ["systems"]).output
    for name in ("raft", "dynamo", "etcd"):
        assert f" {name} " in told


def test_what_comes_with_us_is_not_fetched() -> None:
    done = CliRunner().invoke(main, ["systems", "--get", "raft"])
    assert done.exit_code == 2
    assert "raft comes with replication" in done.output


TAKES_CONDA = """#!/bin/sh
[ "$1 $3 $5 $6 $7" = "create --prefix --channel conda-forge --override-channels" ] || exit 3
mkdir -p "$4/bin"
printf '#!/bin/sh\\necho served 3.0.0' > "$4/bin/$8"
chmod +x "$4/bin/$8"
"""


def test_the_newest_release_replaces_the_other_one(machine: Path) -> None:
    list(packages.fetch("served", PACKAGE, ["served-server"]))
    newer = replace(PACKAGE, conda=("served",))
    program(machine / "micromamba", TAKES_CONDA)
    done = list(packages.fetch_newest("served", newer))
    assert done == ["fetching served", "looking whether it works"]
    assert packages.version(newer, packages.find("served", newer)) == "3.0.0"
    # What can't be had leaves the one that is there.
    program(machine / "micromamba", "#!/bin/sh\necho no such package >&2; exit 1")
    with pytest.raises(packages.NotFetched, match="no such package"):
        list(packages.fetch_newest("served", newer))
    assert packages.version(newer, packages.find("served", newer)) == "3.0.0"
    assert [each.name for each in packages.CACHE.iterdir()] == ["served"]


def test_the_newest_release_needs_somebody_who_fetches_it(machine: Path) -> None:
    with pytest.raises(packages.NotFetched, match="micromamba, mamba or conda, and none is here"):
        list(packages.fetch_newest("served", replace(PACKAGE, conda=("served",))))
    with pytest.raises(ConfigError, match="conda-forge has no newer one"):
        list(packages.fetch_newest("served", PACKAGE))
