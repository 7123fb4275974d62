"""The emulated network, the clusters and the cases of `script/bench wan`. parts/wan.py runs them."""
