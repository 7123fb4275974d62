"""The member list, with which clients replace their endpoints."""
import json
import socket

import grpc
from etcd3 import etcdrpc
from rig import GATEWAY, PATIENCE_S, Endpoint, Running, run, soon


def reserve_url(at_end):
    """The socket keeps the port from other tests, but lets a gateway listen on it."""
    holder = at_end.enter_context(socket.socket())
    holder.bind(("127.0.0.1", 0))
    holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    return f"http://127.0.0.1:{holder.getsockname()[1]}"


def listed_urls(gateway, **headers):
    members = json.load(gateway.http("/v3/cluster/member/list", "{}", **headers))["members"]
    return [url for member in members for url in member["clientURLs"]]


def test_a_client_using_the_member_list_urls_survives_the_loss_of_a_gateway(cluster, at_end):
    urls = [reserve_url(at_end) for _ in range(3)]
    running = [at_end.enter_context(Running(
        GATEWAY, "--cluster", cluster.folder, "--listen", url.removeprefix("http://"), "--url-file=/dev/stdout",
        "--advertise-url", url, "--gateway-urls", ",".join(urls))) for url in urls]
    gateways = [Endpoint(each.read()[0]) for each in running]
    lists = [gateway.post("cluster/member/list") for gateway in gateways]
    members = lists[0]["members"]
    assert all(each["members"] == members for each in lists)
    assert [each["header"]["member_id"] for each in lists] == [member["ID"] for member in members]
    assert len({member["ID"] for member in members}) == len({member["name"] for member in members}) == 3
    assert [each["Endpoint"] for each in json.loads(gateways[0].etcdctl("endpoint status --cluster -w json"))] == urls

    synchronized = ",".join(listed_urls(gateways[0]))
    running[0].stop()
    assert run("etcdctl", f"--endpoints={synchronized}", "--command-timeout=60s", "put", "k", "v") == "OK\n"


def test_without_configured_urls_member_list_returns_the_host_from_the_request_and_logs_a_warning(cluster, capfd):
    gateway = cluster.gateway()
    assert listed_urls(gateway, Host="kv.example:1234") == ["http://kv.example:1234"]
    assert listed_urls(gateway, Host="not a host") == [gateway.url]
    options = [("grpc.enable_http_proxy", 0), ("grpc.default_authority", "kv.example:1234")]
    with grpc.insecure_channel(f"127.0.0.1:{gateway.port}", options) as channel:
        members = etcdrpc.ClusterStub(channel).MemberList(etcdrpc.MemberListRequest(), PATIENCE_S).members
        assert list(members[0].clientURLs) == ["http://kv.example:1234"]
    soon(lambda: "event=single_member_listed" in capfd.readouterr().err)
    for option in ("--advertise-url", "--gateway-urls"):
        assert listed_urls(cluster.gateway(option, "https://kv.example:1")) == ["https://kv.example:1"]


def test_the_gateway_refuses_to_start_with_an_invalid_gateway_urls_option(cluster):
    for options, said in [
        ("--gateway-urls=a.example:1", "http://HOST:PORT"), ("--gateway-urls=http://a.example", "http://HOST:PORT"),
        ("--gateway-urls=http://a.example:1,http://a.example:1", "listed twice"),
        ("--gateway-urls=http://a.example:1,http://b.example:1", "--advertise-url"),
        ("--gateway-urls=http://a.example:1 --advertise-url=http://b.example:1", "must include this gateway"),
    ]:
        assert said in run(GATEWAY, "--cluster", cluster.folder, "--listen=127.0.0.1:0", *options.split(), code=2)
