"""The health endpoints and their parameters."""
import json

from rig import soon


def page(gateway, target):
    response = gateway.http(target)
    return response.status, response.read().decode()


def test_a_nospace_alarm_fails_the_health_check_unless_the_request_excludes_that_alarm(gateway):
    gateway.post("maintenance/alarm", action="ACTIVATE", memberID=7, alarm="NOSPACE")
    assert gateway.post("maintenance/status")["errors"] == ["memberID:7 alarm:NOSPACE "]
    for query in ("", "?serializable=true", "?exclude=CORRUPT", "?exclude", "?&=&exclude=NOSPACE2"):
        status, text = page(gateway, f"/health{query}")
        assert (status, json.loads(text)) == (503, {"health": "false", "reason": "ALARM NOSPACE"})
    for query in ("exclude=NOSPACE", "exclude=CORRUPT&exclude=NOSPACE&serializable=true"):
        assert page(gateway, f"/health?{query}")[0] == 200
    assert page(gateway, "/readyz") == page(gateway, "/livez") == (200, "ok\n")
    assert page(gateway, "/readyz/linearizable_read?verbose") == (200, "[+]linearizable_read ok\nok\n")
    assert page(gateway, "/livez/linearizable_read")[0] == 404


def test_liveness_probes_need_no_quorum(cluster, gateway):
    cluster.loyal("cluster down")
    soon(lambda: page(gateway, "/health?serializable=false")[0] == 503)
    assert page(gateway, "/health?serializable=true")[0] == 200
    assert page(gateway, "/livez?verbose=true") == (200, "[+]serializable_read ok\nok\n")
    assert page(gateway, "/livez?exclude=serializable_read&verbose") == (200, "ok\n")
    assert page(gateway, "/readyz?exclude=linearizable_read") == page(gateway, "/readyz/non_learner") == (200, "ok\n")
    status, text = page(gateway, "/readyz?exclude=unknown")
    assert status == 503 and "[-]linearizable_read failed" in text and "[+]data_corruption ok" in text
