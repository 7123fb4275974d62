"""Checks docs/develop/library.md, and that the library defines what its headers declare."""
import contextlib
import json
import os
import re
import shutil
import subprocess

import pytest
from rig import PROGRAMS, ROOT, Cluster, environment

LIBRARY = PROGRAMS.parent / "client/library"
COMPILE = [os.environ.get("CXX", "c++"), "-std=c++23", "-Wall", "-Werror", f"-I{LIBRARY}/include"]
SHARED = [f"-L{LIBRARY}", "-lloyalkv", f"-Wl,-rpath,{LIBRARY}", "-pthread"]


def call(*command, **options):
    done = subprocess.run(command, capture_output=True, text=True, timeout=600, **options)
    assert done.returncode == 0, done.stdout[-3000:] + done.stderr[-6000:]
    return done.stdout


def test_the_code_of_every_task_compiles_and_runs(tmp_path):
    """The first block opens the client, and each other one is a scope. `// Prints: TEXT` names a line of the output."""
    blocks = re.findall(r"^```cpp\n(.*?)^```", (ROOT / "docs/develop/library.md").read_text(), re.M | re.S)
    first, *tasks = blocks
    includes = re.compile(r"^#include.*\n", re.M)
    body = includes.sub("", first + "".join(f"{{\n{task}}}\n" for task in tasks))
    (tmp_path / "guide.cpp").write_text("".join(includes.findall("".join(blocks))) + f"int main() {{\n{body}}}\n")
    call(*COMPILE, "guide.cpp", "-o", "guide", *SHARED, cwd=tmp_path)

    with contextlib.ExitStack() as at_end:
        Cluster(tmp_path / "loyal-cluster", at_end)
        printed = call("./guide", cwd=tmp_path, env=environment()).splitlines()
    assert printed == re.findall(r"// Prints: (.*)", body) and len(printed) >= 10

    failed = subprocess.run(tmp_path / "guide", cwd=tmp_path / "loyal-cluster", env=environment(), capture_output=True,
                            text=True)
    assert re.search(r"what\(\): .*loyal-cluster", failed.stderr), "value() on a failed open names the cause"


def test_asio_operations_work_with_every_kind_of_completion_token(tmp_path):
    call(*COMPILE, ROOT / "tests/docs/asio_tokens.cpp", "-o", "tokens", *SHARED, cwd=tmp_path)
    with contextlib.ExitStack() as at_end:
        Cluster(tmp_path / "loyal-cluster", at_end)
        call("./tokens", cwd=tmp_path, env=environment())


def declared_functions(node):
    """Yields the symbol of each function in an AST that the headers declare, and whether they define it."""
    if node.get("kind", "").endswith(("TemplateDecl", "SpecializationDecl")):
        return
    if "mangledName" in node and re.fullmatch(r"(Function|CXX(Method|\w+structor|Conversion))Decl", node["kind"]):
        has_body = any(each.get("kind") == "CompoundStmt" for each in node.get("inner", []))
        is_special = any(node.get(name) for name in ("isImplicit", "explicitlyDefaulted", "explicitlyDeleted", "pure"))
        yield node["mangledName"], has_body or is_special
        return
    for each in node.get("inner", []):
        yield from declared_functions(each)


@pytest.mark.skipif(not shutil.which("clang++-22"), reason="clang lists the declarations")
def test_every_function_that_an_installed_header_declares_links_with_both_libraries(tmp_path):
    headers = [path for path in (LIBRARY / "include").rglob("*.h") if path.name != "asio.h"]  # It has only templates.
    assert 0 < len(headers) < 60
    (tmp_path / "all.cpp").write_text("".join(f'#include "{path}"\n' for path in headers))
    dump = call("clang++-22", "-std=c++23", f"-I{LIBRARY}/include", "-fsyntax-only", "-Xclang", "-ast-dump=json",
                "-Xclang", "-ast-dump-filter=loyal", tmp_path / "all.cpp")
    found = list(declared_functions({"inner": json.loads("[" + dump.replace("\n}\n{", "\n},{") + "]")}))
    symbols = sorted({name for name, _ in found} - {name for name, is_defined in found if is_defined})
    assert len(symbols) > 200

    (tmp_path / "uses.cpp").write_text("".join(f'void f{i}() asm("{name}");\nauto p{i} = f{i};\n'
                                               for i, name in enumerate(symbols)) + "int main() {}\n")
    needed = re.search(r"Libs.private: (.*)", (LIBRARY / "loyalkv.pc").read_text())[1].split()
    for libraries in (SHARED, [f"{LIBRARY}/libloyalkv.a", *needed, "-pthread"]):
        call(*COMPILE, "uses.cpp", *libraries, cwd=tmp_path)


def test_the_static_library_has_no_symbol_of_the_applications_asio():
    symbols = call("nm", "--demangle", LIBRARY / "libloyalkv.a")
    assert "boost::loyal_asio::" in symbols and "boost::asio::" not in symbols


@pytest.mark.parametrize("name", ["transfer.h", "cache.cpp", "election.cpp"])
def test_a_common_task_takes_at_most_15_lines(name):
    assert len((ROOT / "client/examples" / name).read_text().splitlines()) <= 15
