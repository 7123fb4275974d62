import sys
from pathlib import Path

# Makes tests/operations/rig.py importable.
sys.path.append(str(Path(__file__).resolve().parents[1] / "operations"))
