"""No client of the gateway can make another one lose its lease."""
import pytest
from gateway_arena import LEASE_TTL_S, measure
from gateway_floods import FLOODS

BUFFER_BUDGET_MIB = 512


@pytest.mark.parametrize("name", FLOODS)
def test_a_flood_of_the_gateway_does_not_expire_the_lease_of_another_connection(tmp_path, name):
    """The flood outlasts the lease's TTL, and its sender checks the responses."""
    outcome = measure(name, LEASE_TTL_S + 1, tmp_path)
    assert outcome.kept_lease, f"a keep-alive took {outcome.percentile_ms(100):.0f} ms"
    assert outcome.grown_mib < BUFFER_BUDGET_MIB
