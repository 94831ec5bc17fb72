"""Choosing a release and installing it in the cache."""

import hashlib
import json
import shutil
from dataclasses import replace
from pathlib import Path

import pytest
from click.testing import CliRunner

from replication.addons.cli.systems import SOURCE_NAMES
from replication.addons.engines.install import packages, sources
from replication.addons.engines.install.download import Request, install, parse_requests
from replication.addons.engines.install.sources import DownloadFailed
from replication.addons.engines.package import Package
from replication.cli import main
from tests.support.harness.package_clients import (
    PACKAGE,
    fake_machine,
    version_in_use,
    write_program,
    write_script,
)

BOTH = replace(PACKAGE, conda=("served",))
FAKE_MICROMAMBA = """
[ "$1 $3 $5 $6 $7" = "create --prefix --channel conda-forge --override-channels" ] || exit 3
case $8 in
  served) version=$NEWEST;;
  served==9.9) echo nothing provides it >&2; exit 1;;
  *) version=${8#served==};;
esac
if [ "$9" = --dry-run ]; then
  echo '{"actions": {"LINK": [{"name": "served", "version": "'$version'"}]}}'
  exit
fi
mkdir "$4" "$4/bin" || exit
[ $version = 6.6 ] && echo connection reset >&2 && exit 1
echo "#!/bin/sh
echo served $version" > "$4/bin/served"
chmod +x "$4/bin/served"
"""


@pytest.fixture
def machine(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    return fake_machine(tmp_path, monkeypatch)


def add_conda(machine: Path, newest: str) -> None:
    write_script(machine / "micromamba", f"NEWEST={newest}{FAKE_MICROMAMBA}")


def releases() -> list[Path]:
    return sorted(packages.CACHE.glob(".releases/served/*"))


def test_package_is_downloaded_unpacked_and_checked_once(machine: Path) -> None:
    assert packages.find_installation("served", PACKAGE).missing == ("served",)
    steps: list[str] = []
    outcome = install(Request("served", PACKAGE), steps.append)
    assert steps == ["looking up served", "downloading served-server", "checking the installation"]
    assert (outcome.version, outcome.source, outcome.notes) == ("2.9.1", sources.DEBIAN, ())
    assert packages.find_installation("served", PACKAGE).root == outcome.root
    assert install(Request("served", PACKAGE)) == replace(outcome, source=None)


@pytest.mark.parametrize(
    ("conda", "source", "version"),
    [("2.10.0", "conda-forge", "2.10.0"), ("2.9.0", "debian", "2.9.1")],
)
def test_source_with_the_newest_release_is_used(
    machine: Path, conda: str, source: str, version: str
) -> None:
    add_conda(machine, conda)
    assert install(Request("served", BOTH)).source is sources.SOURCES[source]
    assert version_in_use() == version


def test_missing_client_is_reported_and_an_older_source_used(machine: Path) -> None:
    outcome = install(Request("served", BOTH))
    assert outcome.version == "2.9.1"
    assert outcome.notes == (
        "Not from conda-forge: it needs micromamba, mamba or conda, but none is installed.",
    )
    with pytest.raises(DownloadFailed, match="but none is installed"):
        install(Request("served", BOTH, source="conda-forge"))


def test_requested_source_replaces_a_newer_download(machine: Path) -> None:
    add_conda(machine, "3.0.0")
    install(Request("served", BOTH))
    install(Request("served", BOTH, source="debian"))
    assert version_in_use() == "2.9.1"


def test_installed_program_suffices_without_any_client(machine: Path) -> None:
    (machine / "apt-get").unlink()
    write_program(machine / "served", "2.9.0")
    outcome = install(Request("served", BOTH, source="debian"))
    assert (outcome.version, outcome.root, outcome.source) == ("2.9.0", Path("/"), None)


def test_exact_version_is_used_until_the_newest_is_requested(machine: Path) -> None:
    add_conda(machine, "3.0.0")
    write_program(machine / "served", "4.0.0")
    for version in ("2.9.5", "4.0.0", "2.9.1"):
        assert install(Request("served", BOTH, version)).version == version_in_use() == version
    assert install(Request("served", BOTH)).version == version_in_use() == "4.0.0"


def test_unavailable_version_is_refused_with_each_reason(machine: Path) -> None:
    add_conda(machine, "3.0.0")
    with pytest.raises(DownloadFailed) as caught:
        install(Request("served", BOTH, "9.9"))
    assert str(caught.value) == (
        "cannot download served 9.9: not from conda-forge: micromamba create: nothing provides "
        "it; not from Debian: it has only 2.9.1"
    )


def test_download_of_another_version_than_requested_is_refused(machine: Path) -> None:
    write_script(machine / "apt-cache", "echo '  Candidate: 2+248'")  # as for a metapackage
    with pytest.raises(DownloadFailed, match=r"its version is 2\.9\.1, not 2\.9\.7"):
        install(Request("served", PACKAGE, "2.9.7"))


def test_replaced_release_keeps_working_until_the_next_download(machine: Path) -> None:
    write_program(packages.CACHE / "served/usr/bin/served", "2.9.0")  # of an earlier release
    add_conda(machine, "3.0.0")
    install(Request("served", BOTH))
    running = packages.find_installation("served", BOTH)
    add_conda(machine, "3.1.0")
    install(Request("served", BOTH))
    assert (packages.detect_version(BOTH, running), version_in_use()) == ("3.0.0", "3.1.0")
    assert len(releases()) == 2


def test_a_folder_of_the_user_among_the_releases_is_kept(machine: Path) -> None:
    patched = packages.CACHE / ".releases/served/patched"
    write_program(patched / "usr/bin/served", "2.9.1")
    add_conda(machine, "3.0.0")
    install(Request("served", BOTH))
    assert (version_in_use(), (patched / "usr/bin/served").is_file()) == ("3.0.0", True)


def test_failed_download_keeps_the_installation(machine: Path) -> None:
    before = install(Request("served", BOTH))
    add_conda(machine, "6.6")
    with pytest.raises(DownloadFailed, match=r"connection reset; .* add --from debian"):
        install(Request("served", BOTH))
    assert version_in_use() == "2.9.1"
    assert releases() == [before.root]


@pytest.mark.parametrize(
    ("name", "text", "why"),
    [
        ("apt-get", "echo 'no such package' >&2; exit 100", "no such package"),
        ("dpkg-deb", "", "served was downloaded, but served is still missing"),
    ],
)
def test_failed_download_reports_the_reason_and_leaves_no_files(
    machine: Path, name: str, text: str, why: str
) -> None:
    write_script(machine / name, text)
    with pytest.raises(DownloadFailed, match=why):
        install(Request("served", PACKAGE))
    assert releases() == []
    assert not (packages.CACHE / "served").exists()


def test_unwritable_cache_is_reported(machine: Path) -> None:
    packages.CACHE.touch()
    with pytest.raises(DownloadFailed, match="cannot install served in"):
        install(Request("served", PACKAGE))


@pytest.mark.parametrize(
    ("settings", "note"),
    [
        ({"GOVERSION": "go1.26.8"}, ""),
        ({"GOVERSION": "go1.22.1", "GOTOOLCHAIN": "auto"}, ""),
        ({"GOVERSION": "go1.19.8"}, "it needs Go 1.26, but Go 1.19.8 is installed"),
        ({"GOVERSION": "go1.26.8", "GOSUMDB": "off"}, "GOSUMDB is off"),
    ],
)
def test_go_is_used_only_if_it_can_verify_and_compile(
    machine: Path, settings: dict[str, str], note: str
) -> None:
    write_program(machine / "compiled/served", "3.7.5")
    write_script(
        machine / "go",
        f"""case "$*" in
          "env -json") echo '{json.dumps(settings)}';;
          list*a.test/served@latest) echo '{{"Version": "v3.7.5", "GoVersion": "1.26"}}';;
          "get a.test/served@v3.7.5") mkdir bin;;
          build*) ln {machine}/compiled/served "$3";;
        esac""",
    )
    outcome = install(Request("served", replace(PACKAGE, go="a.test/served")))
    assert outcome.version == ("2.9.1" if note else "3.7.5")
    assert [note in text for text in outcome.notes] == ([True] if note else [])


JARS = Package(
    programs=(),
    java=(17, 23),
    debian=("jre-headless",),
    maven=("org.served:served:1.2",),
    jar_sha256=hashlib.sha256(b"classes\n").hexdigest(),
    memory_mb=1,
    start_s=1,
)
FAKE_DPKG_DEB_WITH_JAVA = """
mkdir -p usr/bin
cat > usr/bin/java <<'END'
#!/bin/sh
echo 'openjdk version "17.0.15"' >&2
END
cat > usr/bin/mvn <<'END'
#!/bin/sh
if [ "$1" = --version ]; then echo 3.8.7; exit; fi
mkdir jars
echo classes > jars/served-1.2.jar
echo "$MAVEN_OPTS" > options
END
chmod +x usr/bin/java usr/bin/mvn
"""


@pytest.fixture
def java_machine(machine: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Set up a machine that has no Maven, and whose Java is too new."""
    monkeypatch.setattr(sources, "MAVEN", replace(sources.MAVEN, folders=()))
    write_script(machine / "dpkg-deb", FAKE_DPKG_DEB_WITH_JAVA)
    write_script(machine / "java", "echo 'openjdk version \"25.0.3\"' >&2")


@pytest.mark.usefixtures("java_machine")
def test_maven_and_java_are_downloaded_if_missing_or_too_new() -> None:
    assert packages.find_installation("served", JARS).missing == ("Java 17 to 23", *JARS.maven)
    outcome = install(Request("served", JARS))
    assert outcome.version == "1.2"
    assert "trustStore=" in (outcome.root / "options").read_text()
    shutil.rmtree(packages.CACHE / ".releases/maven")
    assert install(Request("served", JARS)).source is None
    assert not (packages.CACHE / "maven").exists(), "Maven is not needed once the jars exist"


@pytest.mark.usefixtures("java_machine")
def test_jar_that_differs_from_its_pinned_checksum_is_refused() -> None:
    with pytest.raises(DownloadFailed, match=r"served-1\.2\.jar has the SHA-256 \w+, expected 0"):
        install(Request("served", replace(JARS, jar_sha256="0" * 64)))
    assert releases() == []


def test_components_come_first_in_the_requested_version_and_source() -> None:
    def parse(items: list[str], source: str = "") -> list[tuple[str, str, str]]:
        return [(item.name, item.version, item.source) for item in parse_requests(items, source)]

    assert parse(["patroni=4.1.5", "etcd=3.7.4", "redis", "redis_cluster"]) == [
        ("postgresql", "", ""),
        ("etcd", "3.7.4", ""),
        ("patroni", "4.1.5", ""),
        ("redis", "", ""),
    ]
    assert [source for *_, source in parse(["patroni"], "debian")] == ["debian"] * 3
    assert [source for *_, source in parse(["patroni"], "pypi")] == ["", "", "pypi"]
    assert sorted(SOURCE_NAMES) == sorted(sources.SOURCES)


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ("--get raft", "raft is built in"),
        ("--get raftos=0.2.5", "only raftos 0.2.6 from pypi"),
        ("--get raftos --from debian", "only raftos 0.2.6 from pypi"),
        ("--get ,", "--get needs a name"),
        ("--get etdc", "etcd"),
        ("--get etcd=", "expected a full version"),
        ("--get etcd=latest", "expected a full version"),
        ("--get etcd=3.2.1", "too old, expected 3.4 or later"),
        ("--get redis=8.8.0,redis_cluster=7.2.1", "already requested in another version"),
        ("--get zookeeper --from debian", "use --from maven"),
        ("--from debian", "--from debian needs --get"),
    ],
)
def test_invalid_request_is_refused_before_any_download(
    machine: Path, arguments: str, message: str
) -> None:
    result = CliRunner().invoke(main, ["systems", *arguments.split()])
    assert result.exit_code == 2
    assert message in result.output
    assert not packages.CACHE.exists()


def test_command_names_the_release_its_source_and_its_support(machine: Path) -> None:
    write_script(machine / "apt-cache", "echo '  Candidate: 3.4.23-4'")
    write_program(machine / "unpacked/etcd", "3.4.23")
    write_script(machine / "dpkg-deb", f"mkdir bin; ln {machine}/unpacked/etcd bin")
    output = CliRunner().invoke(main, ["systems", "--get", "etcd"]).output
    assert "Installed etcd 3.4.23 from Debian in " in output
    assert "Not from its Go module: it needs go, which is not installed." in output
    assert "out of support since 2026-06-01; see https://etcd.io/" in output
