"""Reads the Prometheus metrics of a server that the benchmark started."""
import http.client
import re


def parse(page: str) -> dict[str, float]:
    """Returns the samples by name. A name includes its labels."""
    return {name: float(value) for name, value in re.findall(r"^([a-z].*) (\S+)$", page, re.MULTILINE)}


def scrape(port: int) -> dict[str, float]:
    """Returns the metrics at a port of 127.0.0.1, or no metrics if the server does not respond."""
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=3)
    try:
        connection.request("GET", "/metrics")
        return parse(connection.getresponse().read().decode())
    except (OSError, http.client.HTTPException):
        return {}
    finally:
        connection.close()
