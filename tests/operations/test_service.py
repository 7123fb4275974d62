"""loyald-setup and the command of the unit, moved into a folder. tests/package/service has them under systemd."""
import getpass
import os
import re
import shlex
import shutil

import pytest
from rig import ROOT, Cluster, Running, run

DEBIAN = ROOT / "script/debian"


def moved(text, root):
    return re.sub(r"(/etc|/var/lib|/var/log)/loyalkv", lambda found: f"{root}{found[0]}", text)


def test_the_systemd_unit_command_starts_a_replica_configured_by_id_by_name_or_as_a_learner(tmp_path, at_end):
    root, own = tmp_path / "root", tmp_path / "own"
    setup = moved((DEBIAN / "loyald-setup").read_text(), root).replace("((EUID == 0))", "true")
    (tmp_path / "setup").write_text(setup.replace("user=loyalkv", f"user={getpass.getuser()}"))
    unit = moved((DEBIAN / "loyalkv-server.loyald@.service").read_text(), root)
    assert "72" in re.findall(r"(?m)^RestartPreventExitStatus=(.*)", unit)[0].split()

    def serve(instance):
        file = root / f"etc/loyalkv/loyald@{instance}.env"
        setting = file.read_text() if file.exists() else re.findall(r"(?m)^Environment=(.*)", unit)[0]
        options = shlex.split(setting)[0].removeprefix("LOYALD_REPLICA=").replace("%i", instance)
        line = re.findall(r"(?m)^ExecStart=/usr/bin/(.*) \$LOYALD_OPTIONS", unit)[0]
        replica = Running(line.replace("$LOYALD_REPLICA", options), tmp_path / f"{instance}.log", at_end)
        replica.says("event=start")
        return replica

    Cluster(tmp_path / "cluster", at_end, up=False)
    (root / "var/lib/loyalkv/replica-2/lost+found").mkdir(parents=True)
    for _ in range(2):
        run("bash setup --new cluster 2", cwd=tmp_path)
    assert serve("2").stop() == 0
    assert "--returning" in run("bash setup --new cluster 2", 2, tmp_path)
    shutil.rmtree(root / "var/lib/loyalkv/replica-2")
    assert "--returning" in run("bash setup --new cluster 2", 2, tmp_path)
    assert '"stopped"' in (root / "var/log/loyalkv/replica-2.audit.jsonl").read_text()

    shutil.rmtree(root)
    own.mkdir(0o700)
    for name in "abcde":
        run(f"loyal key new {name} --host 127.0.0.1 --base-port 0", cwd=own)
    run("loyal cluster assemble . a.toml b.toml c.toml d.toml --ungoverned", cwd=own)
    run("bash setup --new own a", cwd=tmp_path)
    for _ in range(2):
        run("bash setup --join own e", cwd=tmp_path)
    for name in "ae":
        replica = serve(name)
        replica.stop()
        assert not re.search("lost votes|votes may have been lost", replica.log.read_text())
        assert (root / f"var/lib/loyalkv/{name}/birth").exists()


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can change the owner of a file")
def test_loyald_setup_makes_the_service_user_the_owner_of_replica_files_only(tmp_path, at_end):
    setup = moved((DEBIAN / "loyald-setup").read_text(), tmp_path)
    (tmp_path / "setup").write_text(setup.replace("user=loyalkv", "user=daemon"))
    Cluster(tmp_path / "cluster", at_end, up=False)
    link, other, data = tmp_path / "var/lib/loyalkv/replica-2", tmp_path / "other", tmp_path / "cluster/data/replica-2"
    link.parent.mkdir(parents=True)
    other.mkdir()

    def refusal(target, owner="root"):
        link.symlink_to(target)
        run(f"chown -h {owner} {link}")
        said = run("bash setup --returning cluster 2", 2, tmp_path)
        link.unlink()
        assert target.owner() == "root"
        return said

    assert "root did not create" in refusal(other, "daemon")
    for name in ("notes", "data.mdb"):
        (other / name).touch()
    assert "not a replica's data directory" in refusal(other)
    assert "another cluster or replica" in refusal(data.with_name("replica-1"))

    (data / "log").mkdir()
    for name in ("log/records.1", "notes"):
        (data / name).touch()
    (data / "state.1").symlink_to(other)
    os.link(other / "notes", data / "nonce")
    link.symlink_to(data)
    run("bash setup --returning cluster 2", cwd=tmp_path)
    assert {(data / name).owner() for name in (".", "birth", "log", "log/records.1")} == {"daemon"}
    assert {each.owner() for each in (data / "notes", other, *other.iterdir())} == {"root"}
