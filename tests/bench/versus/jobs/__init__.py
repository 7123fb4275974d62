"""The everyday jobs of `script/bench jobs`: their data, their commands on each system, and their tables."""
