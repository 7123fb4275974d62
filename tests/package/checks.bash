# Sourced by the tests of this folder.
# shellcheck shell=bash

passed=0 failed=0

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

summary() {
    printf '%d passed, %d failed\n' "$passed" "$failed"
    ((failed == 0))
}
