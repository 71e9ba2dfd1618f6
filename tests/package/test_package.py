"""The .tar.gz and the .deb, as a user gets them.

HOLDFAST_PACKAGES has the two lines that `cargo xtask package --symbols` prints; `cargo xtask test --long` sets it.
HOLDFAST_INSTALLED may have the absolute path of a binary from `cargo install`, which then starts the demo and plays the golden sessions too.
"""

import contextlib
import hashlib
import io
import os
import pathlib
import platform
import re
import shlex
import shutil
import signal
import subprocess
import sys
import tarfile
import tomllib
from dataclasses import dataclass

import pytest

from harness import ROOT, psql

VERSION = tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]["package"]["version"]
INSTALLED = os.environ.get("HOLDFAST_INSTALLED")
# Decision 0014 prefers speed to size, and the guided build has 115 MB. This only finds growth that nobody intended.
BINARY_BYTES_MAX = 130_000_000
FREE_PORTS = ["--sql-addr", "127.0.0.1:0", "--rpc-addr", "127.0.0.1:0", "--http-addr", "127.0.0.1:0"]
# Nothing of the checkout or of the user's own cluster. dpkg needs the programs in sbin.
ENV = {"PATH": f"{os.environ['PATH']}:/usr/sbin:/sbin", "LC_ALL": "C"}

x86_only = pytest.mark.skipif(platform.machine() != "x86_64", reason="the binary is for another CPU")


@dataclass
class Files:
    """The files of an unpacked package."""

    binary: pathlib.Path
    licence: pathlib.Path
    unit: pathlib.Path
    config: pathlib.Path
    bash: pathlib.Path
    zsh: pathlib.Path
    fish: pathlib.Path
    manual: pathlib.Path


def run(*command, status=0, **options):
    done = subprocess.run(list(map(str, command)), capture_output=True, text=True, timeout=300, env=ENV, **options)
    assert done.returncode == status, done.stdout + done.stderr
    return done.stdout + done.stderr


@contextlib.contextmanager
def serving(command, directory, last_line):
    """Runs a program in this directory; what it prints up to `last_line`. At the end, SIGTERM must stop it cleanly."""
    log = directory / "log"
    with open(log, "w") as errors, subprocess.Popen(
            command, cwd=directory, env={**ENV, "TMPDIR": str(directory)}, text=True, start_new_session=True,
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=errors) as process:
        try:
            printed = ""
            while last_line not in printed:
                line = process.stdout.readline()
                assert line, f"it has ended with {process.wait()}: {log.read_text()[-2000:]}"
                printed += line
            yield printed
            process.terminate()
            assert process.wait(90) == 0, log.read_text()[-2000:]
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)


@contextlib.contextmanager
def node(command, directory):
    """The URL of a node."""
    with serving([*command, *FREE_PORTS], directory, "ready\n") as printed:
        yield f"postgres://root@{re.search('sql_addr=(.*)', printed)[1]}/holdfast"


@pytest.fixture(scope="module")
def packages():
    lines = os.environ.get("HOLDFAST_PACKAGES", "").splitlines()
    assert len(lines) == 2, "HOLDFAST_PACKAGES must have the output of `cargo xtask package --symbols`"
    assert lines[0].endswith(".tar.gz") and lines[1].endswith(".deb")
    return [pathlib.Path(line) for line in lines]


@pytest.fixture(scope="module")
def deb(packages):
    return packages[1]


@pytest.fixture(scope="module")
def archive_files(packages, tmp_path_factory):
    directory = tmp_path_factory.mktemp("archive")
    run("tar", "-xzf", packages[0], "-C", directory)
    (top,) = directory.iterdir()
    assert f"{top.name}.tar.gz" == packages[0].name
    return Files(top / "holdfast", top / "LICENSE", top / "holdfast.service", top / "holdfast.toml",
                 top / "completions/holdfast.bash", top / "completions/_holdfast", top / "completions/holdfast.fish", top)


@pytest.fixture(scope="module")
def deb_files(deb, tmp_path_factory):
    top = tmp_path_factory.mktemp("deb")
    run("dpkg-deb", "--extract", deb, top)
    share = top / "usr/share"
    return Files(top / "usr/bin/holdfast", share / "doc/holdfast/copyright", top / "usr/lib/systemd/system/holdfast.service",
                 top / "etc/holdfast/holdfast.toml", share / "bash-completion/completions/holdfast",
                 share / "zsh/vendor-completions/_holdfast", share / "fish/vendor_completions.d/holdfast.fish", share / "doc/holdfast")


@pytest.fixture(params=["archive", "deb"])
def files(request):
    return request.getfixturevalue(f"{request.param}_files")


def unit_settings(files):
    return dict(re.findall(r"^(\w+)=(.*)$", files.unit.read_text(), re.MULTILINE))


def service_command(files, directory, *edits):
    """ExecStart of the unit, with the packaged configuration after these edits. All paths are moved to the directory."""
    text = files.config.read_text()
    for old, new in edits:
        assert old in text
        text = text.replace(old, new)
    (directory / "holdfast.toml").write_text(text.replace('= "/', f'= "{directory}/'))
    # As StateDirectory does.
    for name in unit_settings(files)["StateDirectory"].split():
        (directory / "var/lib" / name).mkdir(parents=True, exist_ok=True)
    program, *arguments = shlex.split(unit_settings(files)["ExecStart"])
    assert program == ("/usr/bin/holdfast" if files.binary.parent.name == "bin" else "/usr/local/bin/holdfast")
    arguments[arguments.index("/etc/holdfast/holdfast.toml")] = directory / "holdfast.toml"
    return [files.binary, *arguments]


def test_the_binary_has_not_grown(files):
    assert files.binary.stat().st_size <= BINARY_BYTES_MAX


def test_the_binary_is_stripped_and_names_its_version(files):
    sections = run("readelf", "--sections", "--wide", files.binary)
    assert ".symtab" not in sections and ".debug_line" not in sections and ".gnu_debuglink" in sections
    assert re.fullmatch(rf"holdfast {re.escape(VERSION)}( \([0-9a-f]{{7}}\))?\n", run(files.binary, "--version"))


def test_the_symbols_belong_to_the_binary(packages, archive_files, tmp_path):
    run("tar", "-xzf", str(packages[0]).replace(".tar.gz", "-symbols.tar.gz"), "-C", tmp_path)
    symbols = tmp_path / archive_files.binary.parent.name / "holdfast.debug"
    assert ".symtab" in run("readelf", "--sections", "--wide", symbols)
    build_ids = [re.search(r"Build ID: (\w+)", run("readelf", "--notes", file))[1] for file in (symbols, archive_files.binary)]
    assert build_ids[0] == build_ids[1]


def test_licence_and_completions_are_there(files):
    assert files.licence.read_text() == (ROOT / "LICENSE").read_text()
    for shell in ("bash", "zsh", "fish"):
        script = getattr(files, shell)
        assert script.read_text() == run(files.binary, "completions", shell)
        if shutil.which(shell):
            run(shell, "-n", script)
    complete = 'source "$0"; COMP_WORDS=(holdfast node dec); COMP_CWORD=2; _holdfast holdfast dec node; echo "${COMPREPLY[@]}"'
    assert run("bash", "-c", complete, files.bash) == "decommission\n"


def test_the_manual_and_the_alert_rules_are_there(files):
    for path in ("docs/README.md", "docs/operate/runbooks/full-disk.md", "deploy/monitoring/alerts.yml"):
        assert (files.manual / path).read_text() == (ROOT / path).read_text()


def test_all_files_belong_to_root(packages):
    data = subprocess.check_output(["dpkg-deb", "--fsys-tarfile", packages[1]])
    with tarfile.open(packages[0]) as archive, tarfile.open(fileobj=io.BytesIO(data)) as deb:
        assert {(member.uid, member.gid, member.mode) for member in [*archive, *deb]} == {(0, 0, 0o644), (0, 0, 0o755)}


def test_the_deb_describes_itself(deb, tmp_path):
    run("dpkg-deb", "--raw-extract", deb, tmp_path / "deb")
    control = tmp_path / "deb/DEBIAN"
    fields = dict(re.findall(r"^(\S+): (.*)$", (control / "control").read_text(), re.MULTILINE))
    assert fields["Version"] == VERSION.replace("-", "~", 1)
    assert fields["Architecture"] == run("dpkg", "--print-architecture").strip()
    for library in ("libc6", "libstdc++6", "libgcc-s1"):
        assert f"{library} (>= " in fields["Depends"]
    found = {str(path.relative_to(control.parent)): hashlib.md5(path.read_bytes()).hexdigest()
             for path in control.parent.rglob("*") if path.is_file() and path.parent != control}
    assert {f"/{path}" for path in found if path.startswith("etc/")} == set((control / "conffiles").read_text().split())
    listed = {path: digest for digest, path in map(str.split, (control / "md5sums").read_text().splitlines())}
    assert listed == {path: digest for path, digest in found.items() if not path.startswith("etc/")}


def test_the_deb_starts_nothing_and_deletes_no_data(deb, tmp_path):
    root = tmp_path / "root"
    for folder in ("etc", "var/lib/dpkg", "var/lib/holdfast"):
        (root / folder).mkdir(parents=True)
    for file in ("etc/passwd", "etc/group", "var/lib/dpkg/status"):
        (root / file).touch()

    def dpkg(*arguments):
        return run("dpkg", f"--root={root}", f"--log={tmp_path}/log", "--force-script-chrootless,depends,not-root", *arguments)

    assert "systemctl enable" in dpkg("--install", deb)
    assert re.fullmatch(r"holdfast:.*:/var/lib/holdfast:/usr/sbin/nologin\n", (root / "etc/passwd").read_text())
    assert not (root / "etc/systemd").exists()

    config, data, key = root / "etc/holdfast/holdfast.toml", root / "var/lib/holdfast/IDENTITY", root / "etc/holdfast/certs/node.key"
    key.parent.mkdir()
    for file in (config, data, key):
        file.write_text("mine")
    assert "keeps its old binary" in dpkg("--install", deb)
    dpkg("--remove", "holdfast")
    assert not (root / "usr/bin/holdfast").exists() and config.read_text() == "mine"
    dpkg("--purge", "holdfast")
    assert not config.exists() and data.read_text() == key.read_text() == "mine"


@pytest.fixture(params=["archive", "deb", *(["cargo"] if INSTALLED else [])])
def binary(request):
    return INSTALLED if request.param == "cargo" else request.getfixturevalue(f"{request.param}_files").binary


def test_the_demo_answers_psql(binary, tmp_path):
    with serving([binary, "demo", "--sql-port", "0"], tmp_path, "Ctrl-C") as printed:
        first, _, third = re.findall(r"postgres://\S+", printed)
        psql(first, "-c", "CREATE TABLE t (k int PRIMARY KEY)", "-c", "INSERT INTO t VALUES (1), (2)")
        assert psql(third, "-c", "SELECT sum(k) FROM t") == "3\n"
        assert f"Holdfast {VERSION}" in psql(third, "-c", "SELECT version()")


@pytest.mark.timeout(1800)
def test_the_golden_sessions_give_the_recorded_answers(binary):
    command = [sys.executable, "-m", "pytest", "-q", "--require-programs", "features/test_golden_sessions.py"]
    done = subprocess.run(command, cwd=ROOT / "tests", env={**os.environ, "HOLDFAST_BIN": str(binary)}, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr


def test_the_unit_is_valid(files, tmp_path):
    settings = unit_settings(files)
    assert settings["User"] == "holdfast" and int(settings["LimitNOFILE"]) >= 65536
    drain = re.search(r"--drain-timeout.*?default: (\d+)s", run(files.binary, "start", "--help"), re.DOTALL)
    quorum_minutes = int(tomllib.loads(files.config.read_text())["drain-quorum-timeout"].removesuffix("min"))
    assert int(settings["TimeoutStopSec"]) >= quorum_minutes * 60 + int(drain[1]) + 60
    assert settings["Type"] == "notify" and "backups" not in settings["StateDirectory"]
    if shutil.which("systemd-analyze"):
        unit = tmp_path / "holdfast.service"
        unit.write_text(re.sub(r"(?m)^ExecStart=\S+", f"ExecStart={files.binary}", files.unit.read_text()))
        # An unknown key is only a warning.
        assert "holdfast" not in run("systemd-analyze", "verify", unit)


def test_the_service_does_not_start_as_it_is_installed(files, tmp_path):
    status = int(unit_settings(files)["RestartPreventExitStatus"])
    assert "holdfast cert" in run(*service_command(files, tmp_path), *FREE_PORTS, status=status)


def test_each_commented_option_is_valid(archive_files, tmp_path):
    config = tmp_path / "holdfast.toml"
    config.write_text(re.sub(r"(?m)^#(?=[a-z])", "", archive_files.config.read_text()))
    # This is checked after the file was read, and before anything is opened.
    assert "cannot be used together" in run(archive_files.binary, "start", "--config", config, status=2)


def test_the_service_runs_insecure(files, tmp_path):
    edits = [("#bootstrap-expect", "bootstrap-expect"), ("#insecure", "insecure"), ("\ncerts-dir", "\n#certs-dir")]
    with node(service_command(files, tmp_path, *edits), tmp_path) as url:
        assert psql(url, "-c", "SELECT 1") == "1\n"
    assert (tmp_path / "var/lib/holdfast/IDENTITY").is_file()


def test_the_service_runs_with_certificates(deb_files, tmp_path):
    certs = ["--certs-dir", tmp_path / "etc/holdfast/certs"]
    for command in (["create-ca"], ["create-node"], ["create-client", "root"]):
        run(deb_files.binary, "cert", *command, *certs, "--ca-key", tmp_path / "ca.key")
    with node(service_command(deb_files, tmp_path, ("#bootstrap-expect", "bootstrap-expect")), tmp_path) as url:
        assert "42" in run(deb_files.binary, "sql", "--url", url, *certs, "-e", "SELECT 6 * 7")


@x86_only
def test_it_serves_on_the_oldest_cpu(archive_files, tmp_path):
    """Nehalem has x86-64-v2 and nothing more: no pclmulqdq, AES or AVX."""
    command = ["qemu-x86_64", "-cpu", "Nehalem", archive_files.binary, "start", "--data-dir", "data", "--insecure",
               "--bootstrap-expect", "1"]
    query = "SELECT count(*), md5(string_agg(v, '' ORDER BY k)) FROM t"
    with node(command, tmp_path) as url:
        psql(url, "-c", "CREATE TABLE t (k int PRIMARY KEY, v text)",
             "-c", "INSERT INTO t SELECT k, repeat(md5(k::text), 100) FROM generate_series(1, 500) k")
        written = psql(url, "-c", query)
    with node(command, tmp_path) as url:
        assert psql(url, "-c", query) == written
    assert written.startswith("500|")


@x86_only
@pytest.mark.parametrize("cpu", ["qemu64", "core2duo"])
def test_an_older_cpu_gets_a_message(archive_files, cpu):
    printed = run("qemu-x86_64", "-cpu", cpu, archive_files.binary, "--version", status=1)
    (line,) = [line for line in printed.splitlines() if not line.startswith("qemu")]
    assert "x86-64-v2" in line
