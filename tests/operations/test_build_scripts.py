"""The scripts that choose packages and the number of compilers, on systems that stub programs imitate."""
import json
import os
import re
import shlex
import shutil
import subprocess
import sys

import pytest
from rig import PROGRAMS, ROOT

GIB = 1 << 30
CPUS = len(os.sched_getaffinity(0))


@pytest.mark.parametrize(("cgroup", "files", "expected"), [
    ("0::/", {}, (CPUS, 8192)),
    ("0::/", {"memory.max": "max", "cpu.max": "max 100000"}, (CPUS, 8192)),
    ("0::/", {"memory.max": 3 * GIB, "cpu.max": "50000 100000"}, (1, 3072)),
    ("0::/a/b", {"a/memory.max": 2 * GIB, "a/b/memory.max": 4 * GIB, "a/b/cpu.max": "100000 100000"}, (1, 2048)),
    ("0::/a/b", {"a/memory.max": "max", "a/memory.high": 2 * GIB, "a/b/memory.high": "max"}, (CPUS, 2048)),
    ("0::/", {"memory.max": 3 * GIB, "memory.high": 4 * GIB}, (CPUS, 3072)),
    ("4:memory:/host/path\n3:cpu,cpuacct:/host/path",
     {"memory/memory.limit_in_bytes": GIB, "cpu,cpuacct/cpu.cfs_quota_us": 70000,
      "cpu,cpuacct/cpu.cfs_period_us": 100000}, (1, 1024)),
    ("4:memory:/\n3:cpu:/", {"memory/memory.limit_in_bytes": 2 ** 63 - 4096, "cpu/cpu.cfs_quota_us": -1,
                             "cpu/cpu.cfs_period_us": 100000}, (CPUS, 8192)),
])
def test_the_capacity_respects_the_limits_of_a_container(tmp_path, cgroup, files, expected):
    files = {"proc/meminfo": "MemTotal: 8388608 kB", "proc/self/cgroup": cgroup,
             **{f"sys/fs/cgroup/{name}": content for name, content in files.items()}}
    for name, content in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(f"{content}\n")
    assert tuple(map(int, subprocess.check_output([ROOT / "script/capacity", tmp_path]).split())) == expected


@pytest.mark.parametrize("setting", ["OMP_NUM_THREADS=1", "OMP_NUM_THREADS=500", "OMP_THREAD_LIMIT=1"])
def test_the_capacity_ignores_the_settings_of_openmp(tmp_path, setting):
    (tmp_path / "proc").mkdir()
    (tmp_path / "proc/meminfo").write_text("MemTotal: 8388608 kB\n")
    assert int(subprocess.check_output(["env", setting, ROOT / "script/capacity", tmp_path]).split()[0]) == CPUS


def test_a_checkout_with_the_default_of_git_for_windows_has_the_same_bytes(tmp_path):
    files = {"script": b"#!/usr/bin/env bash\ntrue\n", "data": b"a\r\nb\r\n"}
    shutil.copy(ROOT / ".gitattributes", tmp_path)
    for name, content in files.items():
        (tmp_path / name).write_bytes(content)
    for command in "init --quiet", "add .", "checkout-index --all --prefix=copy/":
        subprocess.run(["git", "-c", "core.autocrlf=true", *command.split()], cwd=tmp_path, check=True,
                       env={"PATH": os.environ["PATH"]})
    assert {name: (tmp_path / "copy" / name).read_bytes() for name in files} == files


class System:
    """A copy of the scripts, with a PATH that has only the basic tools and the stubs that a test adds."""

    def __init__(self, directory):
        self.directory = directory
        shutil.copytree(ROOT / "script", directory / "script")
        shutil.copy(ROOT / "environment.yml", directory)
        (directory / "bin").mkdir()
        (directory / "calls").touch()
        for tool in "awk basename bash cat cmp cp cut dirname env head id mkdir nproc rm touch tr uname".split():
            (directory / "bin" / tool).symlink_to(shutil.which(tool))
        self.stub("c++", "echo 16.2.0")
        self.stub("cmake", "echo cmake version 4.4.0")

    def stub(self, name, body=""):
        path = self.directory / "bin" / name
        path.unlink(missing_ok=True)
        path.write_text(f'#!/usr/bin/env bash\necho "{name} $*" >> {self.directory}/calls\n{body}\n')
        path.chmod(0o755)

    def with_apt(self, glibc, lacks=""):
        self.stub("dpkg-query", f'[[ "$*" == *libc6 ]] && echo {glibc}')
        self.stub("dpkg", '[[ ! "$2" < "$4" ]]')
        self.stub("apt-cache", f'[[ "$2" == "{lacks}" ]] || echo "Candidate: 1.0"')
        self.stub("apt-get")
        self.stub("install")
        self.stub("sudo", '[[ "$1" == -n ]] || "$@"')

    def with_conda(self):
        self.stub("micromamba", f"mkdir -p {self.directory}/build/conda")

    def run(self, *words, code=0, **variables):
        """Returns the errors and the calls of the stubs."""
        (self.directory / "calls").write_text("")
        done = subprocess.run(words, cwd=self.directory, env={"PATH": str(self.directory / "bin"), **variables},
                              capture_output=True, text=True)
        assert done.returncode == code, done.stdout + done.stderr
        return done.stderr, (self.directory / "calls").read_text()


@pytest.fixture
def system(tmp_path):
    return System(tmp_path)


@pytest.mark.parametrize(("glibc", "boost"),
                         [("2.36-9+deb12u10", "libboost1.81-dev"), ("2.39-0ubuntu8", "libboost-dev")])
def test_debian_and_ubuntu_get_their_packages_except_a_test_tool_that_they_lack(system, glibc, boost):
    system.with_apt(glibc, lacks="softhsm2")
    system.with_conda()
    errors, calls = system.run("script/bootstrap", "test")
    (install,) = [line.split() for line in calls.splitlines() if line.startswith("apt-get") and " install " in line]
    assert {boost, "libgtest-dev"} <= set(install) and "softhsm2" not in install
    assert "no package softhsm2" in errors and "micromamba" not in calls


@pytest.mark.parametrize("glibc", [None, "2.35-0ubuntu3"])
def test_another_system_gets_two_lines_of_advice_or_the_environment(system, glibc):
    if glibc:
        system.with_apt(glibc)
    errors, calls = system.run("script/bootstrap", "build", code=1)
    assert len(errors.splitlines()) == 2 and "micromamba" in errors and "apt-get" not in calls
    system.with_conda()
    assert "micromamba env create" in system.run("script/bootstrap", "build")[1]
    assert "micromamba" not in system.run("script/bootstrap", "test")[1]
    with (system.directory / "environment.yml").open("a") as file:
        file.write("  - another-package\n")
    assert "micromamba env create" in system.run("script/bootstrap", "test")[1]


@pytest.mark.parametrize(("tool", "version", "wanted"), [("c++", "12.2.0", "GCC 16"), ("cmake", "4.3.9", "CMake 4.4")])
def test_an_old_tool_gets_advice_or_the_environment(system, tool, version, wanted):
    system.with_apt("2.36-9")
    system.stub(tool, f"echo {version}")
    errors, calls = system.run("script/bootstrap", "build", code=1)
    assert wanted in errors and "micromamba" in errors and "apt-get" not in calls
    system.with_conda()
    assert "Node.js 26" in system.run("script/bootstrap", "release", code=1)[0]
    assert "micromamba env create" in system.run("script/bootstrap", "build")[1]


def test_the_driver_of_firefox_comes_from_conda_forge_once_and_is_optional(system):
    system.with_apt("2.36-9")
    system.stub("node", "echo v26.0.0")
    assert "firefox-esr" in system.run("script/bootstrap")[1]
    system.stub("micromamba", "exit 1")
    errors, calls = system.run("script/bootstrap")
    assert "tests in Firefox are skipped" in errors and "--channel conda-forge" in calls and "apt-get" in calls
    assert "micromamba" not in system.run("script/bootstrap", "test")[1]
    assert "micromamba" not in system.run("script/bootstrap", LOYAL_PACKAGES="system")[1]
    (system.directory / "build/geckodriver/bin").mkdir(parents=True)
    (system.directory / "build/geckodriver/bin/geckodriver").touch(0o755)
    assert "micromamba" not in system.run("script/bootstrap")[1]


def test_the_kubernetes_demo_finds_the_programs_that_only_an_explicit_argument_installs(system):
    check = [sys.executable, "script/demo_kubernetes.py", "--check"]
    assert "script/bootstrap kubernetes" in system.run(*check, code=2)[0]
    assert "micromamba" in system.run("script/bootstrap", "kubernetes")[0]
    system.with_apt("2.36-9")
    system.stub("node", "echo v26.0.0")
    system.stub("micromamba")
    assert "kubernetes-" not in system.run("script/bootstrap")[1]
    system.stub("apiserver", "echo Kubernetes v1.34.3")
    system.stub("micromamba", "mkdir -p build/kubernetes/bin\n"
                "for name in kube-apiserver kubectl; do cp bin/apiserver build/kubernetes/bin/$name; done")
    calls = system.run("script/bootstrap", "kubernetes")[1]
    assert "kubernetes-server>=1.34 kubernetes-client" in calls and "apt-get" not in calls
    assert "micromamba" not in system.run("script/bootstrap", "kubernetes")[1]
    system.run(*check)
    system.stub("kube-apiserver", "echo Kubernetes v1.33.9")
    assert "1.34 or later" in system.run(*check, code=2)[0]


@pytest.mark.skipif(not shutil.which("micromamba"), reason="micromamba is not in PATH")
@pytest.mark.parametrize(("command", "code"), [("LOYAL_PACKAGES=conda script/bootstrap build", 1),
                                               ("script/bootstrap kubernetes", 0), ("./install-toolchain", 1)])
def test_a_failed_installation_from_conda_forge_shows_the_error_of_the_package_manager(system, command, code):
    # This copy cannot change the machine, even if it ignores the failure.
    script = (ROOT / ".ci/install-toolchain").read_text()
    (system.directory / "install-toolchain").write_text(re.sub(r"/(opt|usr/l|etc)", r"./\1", script))
    (system.directory / "install-toolchain").chmod(0o755)
    # Offline and with an empty cache, it finds no package.
    system.stub("micromamba", f'exec {shutil.which("micromamba")} "$@" --offline --no-rc')
    errors, _ = system.run("env", *command.split(), code=code, HOME=str(system.directory),
                           MAMBA_ROOT_PREFIX=str(system.directory / "mamba"))
    assert "does not exist" in errors


def test_a_failed_installation_from_npm_shows_the_error(system):
    system.stub("npm", '[[ "$*" == *--silent* ]] || echo "npm error no network" >&2; exit 1')
    errors, _ = system.run("bash", "-c", "source script/common.bash && in_npm_package . true", code=1)
    assert "no network" in errors


def test_installing_sshd_for_the_tests_does_not_open_the_machine_to_logins(system):
    system.with_apt("2.36-9")
    before, _, after = system.run("script/bootstrap", "servers")[1].partition("/etc/ssh/sshd_not_to_be_run")
    assert "--yes" not in before and "openssh-server" in after.partition("--yes")[2]
    system.stub("dpkg-query", '[[ "$*" == *libc6 ]] && echo 2.36-9 || [[ "$*" != *openssh-server ]] || echo installed')
    assert "sshd_not_to_be_run" not in system.run("script/bootstrap", "servers")[1]


def test_a_variable_chooses_the_source_of_the_packages_until_it_chooses_the_other(system):
    system.with_apt("2.39-0ubuntu8")
    assert "needs micromamba" in system.run("script/bootstrap", "build", code=1, LOYAL_PACKAGES="conda")[0]
    system.with_conda()
    assert "micromamba env create" in system.run("script/bootstrap", "build", LOYAL_PACKAGES="conda")[1]
    assert "apt-get" in system.run("script/bootstrap", "servers")[1]
    assert "apt-get" not in system.run("script/bootstrap", "build")[1]
    assert "apt-get" in system.run("script/bootstrap", "build", LOYAL_PACKAGES="system")[1]
    assert "apt-get" in system.run("script/bootstrap", "build")[1]
    assert "conda or system" in system.run("script/bootstrap", "build", code=2, LOYAL_PACKAGES="pip")[0]


@pytest.mark.parametrize("script", ["script/demo", "script/test"])
def test_macos_gets_the_commands_for_a_container(system, script):
    system.stub("uname", "echo Darwin")
    (system.directory / "bin/nproc").unlink()
    errors, _ = system.run(script, code=1)
    assert "docker build" in errors and "docker run" in errors and "nproc" not in errors


@pytest.mark.parametrize("modes", ["u+r", "a+x", "a-x,a+X", "go="], ids=["git", "windows", "zip", "umask_077"])
def test_the_modes_of_the_checkout_do_not_reach_the_tools_that_make_a_release(system, modes):
    checkout = system.directory / "checkout"
    for name in "script", "docs", "client/examples", "client/verifier":
        shutil.copytree(ROOT / name, checkout / name, ignore=shutil.ignore_patterns("node_modules", "dist"))
    for name in "README.md", "CONTRIBUTING.md", "SECURITY.md", "CMakePresets.json", ".gitignore":
        shutil.copy(ROOT / name, checkout)
    for name in "bootstrap", "debian/write-copyright":  # Both need Debian's packages.
        (checkout / "script" / name).write_text("#!/bin/sh\n")
    path = f"{system.directory}/bin:{os.environ['PATH']}"
    system.run("bash", "-ec", "cd checkout; git init; git add .; git -c user.name=a -c user.email=a@b commit -m a",
               PATH=path)
    subprocess.run(["chmod", "-R", modes, checkout], check=True)
    list_modes = f"find . -mindepth 1 -printf '%y %m %P\\n' >> {system.directory}/modes"
    system.stub("cmake", "mkdir -p build/package/bin && ln -sf /bin/echo build/package/bin/loyal")
    system.stub("npm", f'[[ "$1" != pack ]] || {{ {list_modes} && mkdir dist && touch dist/verify.html; }}')
    system.stub("dpkg-buildpackage", f"{list_modes}; echo the last step; exit 1")
    errors, _ = system.run("bash", "-c", "umask 077; cd checkout; bash script/release", code=1, PATH=path)
    assert errors == "the last step\n"
    found = set((system.directory / "modes").read_text().splitlines())
    assert {"f 644 package.json", "f 644 debian/loyalkv-server.dirs", "f 644 examples/lock.cpp"} <= found
    assert {line for line in found if not line.startswith(("f 644 ", "d 755 "))} == {
        f"f 755 debian/{name}" for name in ("rules", "bundle-runtime", "manual-pages")}


def test_the_scripts_of_the_image_run_whatever_their_modes_in_the_checkout():
    dockerfile = (ROOT / "docs/containers/Dockerfile").read_text()
    copies = re.findall(r"(?m)^COPY (?!--from)(\S+ )?(\S+) \S+$", dockerfile)
    assert {option for option, name in copies if (ROOT / name).is_file()} == {"--chmod=755 "}
    assert "RUN /source/" not in dockerfile


@pytest.mark.skipif(not shutil.which("ccache"), reason="ccache is not in PATH")
def test_the_compiler_cache_hits_after_a_new_image_has_installed_the_same_compiler(tmp_path):
    if not any('_ID "GNU"' in file.read_text() for file in PROGRAMS.parent.glob("CMakeFiles/*/CMakeCXXCompiler.cmake")):
        pytest.skip("the programs were not built with GCC")
    launcher = re.search(r"(?m)^ *LAUNCHER = (.*)", (PROGRAMS.parent / "build.ninja").read_text())[1]
    environment = {"PATH": os.environ["PATH"], "CCACHE_DIR": str(tmp_path / "cache")}
    files = {"c++": f'#!/bin/sh\nexec {shutil.which("c++")} "$@"\n', "pch.h": "int answer();\n", "pch.cpp": "",
             "unit.cpp": "int answer() { return 42; }\n"}
    for written in 1_000_000_000, 1_100_000_000:
        for name, content in files.items():
            (tmp_path / name).write_text(content)
            (tmp_path / name).chmod(0o755)
            os.utime(tmp_path / name, (written, written))
        (tmp_path / "pch.h.gch").unlink(missing_ok=True)
        for words in "-x c++-header -o pch.h.gch -c pch.cpp", "-c unit.cpp":
            subprocess.run([*shlex.split(launcher), tmp_path / "c++", "-include", "pch.h", *words.split()],
                           cwd=tmp_path, env=environment, check=True)
    statistics = subprocess.check_output(["ccache", "--print-stats"], env=environment, text=True)
    assert re.findall(r"(?m)^cache_miss\s(\d+)", statistics) == ["2"], "the second build compiled a file again"


def test_the_image_of_the_workflow_lets_bootstrap_install_the_driver_of_firefox(system):
    stage = (ROOT / "docs/containers/Dockerfile").read_text().split(" AS toolchain\n")[1].split("\nFROM ")[0]
    (step,) = re.findall(r"(?m)^RUN (.*install-toolchain.*)", stage)
    system.with_apt("2.36-9")
    for name in "ln", "mv":
        (system.directory / "bin" / name).symlink_to(shutil.which(name))
    system.stub("node", "echo v26.0.0")
    system.stub("install-toolchain")
    system.stub("mamba")
    for old, new in ("/tmp/", ""), ("/opt/conda/bin", "$PWD/conda"), ("/usr/local/bin", "$PWD/bin"):
        step = step.replace(old, new)
    system.run("bash", "-ec", f"mkdir conda; mv bin/mamba conda; {step}")
    assert "build/geckodriver geckodriver" in system.run("script/bootstrap")[1]


@pytest.mark.parametrize(("limit", "code", "batches"), [([], 1, 2), (["--seconds=0"], 3, 0)])
def test_clang_tidy_reads_hot_and_cold_files_together_and_names_what_it_had_no_time_for(tmp_path, limit, code, batches):
    targets = {"a/hot.cpp": "a", "a/cold.cpp": "a_cold", "b/bad.cpp": "b"}
    entries = []
    for name, target in targets.items():
        file = tmp_path / name
        file.parent.mkdir(exist_ok=True)
        file.touch()
        flags = "-Og" if target.endswith("_cold") else ""
        entries.append({"file": str(file), "command": f"false {flags} -o CMakeFiles/{target}.dir/x.o -c {file}"})
    (tmp_path / "compile_commands.json").write_text(json.dumps(entries))
    calls, tidy = tmp_path / "calls", tmp_path / "clang-tidy"
    calls.touch()
    tidy.write_text(f'#!/bin/sh\necho "$*" >> {calls}\ncase "$*" in *bad.cpp*) exit 1;; esac\n')
    tidy.chmod(0o755)
    done = subprocess.run([ROOT / "script/tidy.py", "--folder", tmp_path, "--tidy", tidy, "--jobs", "1", *limit],
                          input="\n".join(entry["file"] for entry in entries), capture_output=True, text=True,
                          cwd=tmp_path)
    assert (done.returncode, len(calls.read_text().splitlines())) == (code, batches)
    assert ("no time was left for 3 files in a, b" in done.stdout) == bool(limit)


def test_ci_starts_no_stage_after_its_deadline_and_fails_if_nothing_ran():
    done = subprocess.run([ROOT / "script/test", "ci", "bench"], env=os.environ | {"LOYAL_CI_DEADLINE": "0"},
                          capture_output=True, text=True)
    assert "skipped: bench: the whole stage" in done.stdout, done.stdout + done.stderr
    assert (done.returncode, done.stdout.splitlines()[-1]) == (1, "0 passed, 0 failed, 1 skipped")
