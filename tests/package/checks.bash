# Sourced by the tests of this folder.
# shellcheck shell=bash

passed=0 failed=0 skipped=0

# long_test WHAT: succeeds with LOYAL_LONG=1, and otherwise counts WHAT as skipped.
long_test() {
    [[ "${LOYAL_LONG:-}" != 1 ]] || return 0
    skipped=$((skipped + 1))
    printf '  skipped: %s: runs with LOYAL_LONG=1\n' "$1"
    return 1
}

# says WHAT PATTERN COMMAND...: it succeeds, and what it prints matches.
says() {
    local what="$1" pattern="$2" printed
    shift 2
    if printed="$("$@" 2>&1)" && [[ "$printed" =~ $pattern ]]; then
        passed=$((passed + 1))
        printf '  ok      %s\n' "$what"
    else
        failed=$((failed + 1))
        printf '  failed  %s\n%s\n' "$what" "$printed"
    fi
}

# install_both FOLDER: in an empty folder that goes at the end, its packages below deb/ and their build below cmake/.
install_both() {
    packages="$(realpath "$1")"
    work="$(mktemp -d)"
    cd "$work" || exit
    unset LOYAL_CLUSTER LOYAL_KEY
    trap '"$work/cmake/bin/loyal" cluster down > /dev/null 2>&1 || true; rm -rf "$work"' EXIT
    for package in "$packages"/*.deb; do dpkg-deb --extract "$package" deb; done
    cmake --install "${root:?}/build/package" --prefix cmake > /dev/null
}

summary() {
    printf '%d passed, %d failed, %d skipped\n' "$passed" "$failed" "$skipped"
    ((failed == 0))
}
