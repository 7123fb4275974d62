"""The transport with real sockets and a real gRPC client. tests/unit/gateway covers the protocols in detail."""
import json
import socket

import grpc
from etcd3 import etcdrpc
from rig import GATEWAY, PATIENCE_S, Endpoint, Running, b64, soon


def channel_to(gateway, *options):
    return grpc.insecure_channel(f"127.0.0.1:{gateway.port}", [("grpc.enable_http_proxy", 0), *options])


def test_the_gateway_works_with_grpc_gzip_compression_and_client_retry_policies(gateway):
    policy = {"maxAttempts": 3, "initialBackoff": "0.01s", "maxBackoff": "0.01s", "backoffMultiplier": 1,
              "retryableStatusCodes": ["INVALID_ARGUMENT"]}
    config = json.dumps({"methodConfig": [{"name": [{"service": "etcdserverpb.KV"}], "retryPolicy": policy}]})
    with channel_to(gateway, ("grpc.service_config", config), ("grpc.enable_retries", 1)) as channel:
        keys, value = etcdrpc.KVStub(channel), b"v" * 100_000
        assert keys.DeleteRange.future(etcdrpc.DeleteRangeRequest(), PATIENCE_S).exception()
        assert gateway.metric('loyal_gateway_calls_total{method="DeleteRange"}') == 3
        keys.Put(etcdrpc.PutRequest(key=b"k", value=value), PATIENCE_S, compression=grpc.Compression.Gzip)
        read = keys.Range(etcdrpc.RangeRequest(key=b"k"), PATIENCE_S, compression=grpc.Compression.Gzip)
        assert read.kvs[0].value == value


def test_a_watch_terminates_on_deadline_client_disconnect_or_gateway_shutdown(cluster):
    watch = json.dumps({"create_request": {"key": b64("k")}})
    with Running(GATEWAY, "--cluster", cluster.folder, "--listen=127.0.0.1:0", "--url-file=/dev/stdout") as running:
        gateway = Endpoint(running.read()[0])
        assert b"context deadline exceeded" in gateway.http("/v3/watch", watch, **{"Grpc-Timeout": "100m"}).read()
        with socket.create_connection(("127.0.0.1", gateway.port), PATIENCE_S) as link:
            link.sendall(f"POST /v3/watch HTTP/1.1\r\nContent-Length: {len(watch)}\r\n\r\n{watch}".encode())
            assert link.recv(1)
        soon(lambda: gateway.metric("loyal_gateway_watches") == 0)

        by_json = gateway.http("/v3/watch", watch)
        with channel_to(gateway) as channel:
            request = etcdrpc.WatchRequest(create_request={"key": b"k"})
            by_grpc = etcdrpc.WatchStub(channel).Watch(iter([request]), PATIENCE_S)
            assert next(by_grpc).created
            assert running.stop() == 0
            assert (by_grpc.code(), by_grpc.details()) == (grpc.StatusCode.UNAVAILABLE, "etcdserver: server stopped")
        assert b"etcdserver: server stopped" in by_json.read()
