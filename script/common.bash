# Functions and variables that the scripts of this directory share. Source this file; it is not a program.
# shellcheck shell=bash

# This check comes first, because macOS has neither GNU's tools nor Bash 4.
if [[ "$(uname -s)" != Linux ]]; then
    printf '%s\n' "LoyalKV runs only on Linux. On $(uname -s), run these commands in the root of the source tree:" \
        "  docker build --file docs/containers/Dockerfile --tag loyalkv ." \
        "  docker run --rm -it loyalkv loyal demo" >&2
    exit 1
fi

root="$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)"
export root
jobs="${LOYAL_JOBS:-$(bash "$root/script/capacity" | cut -d ' ' -f 1)}"
export jobs

# Use colours only if standard output is a terminal.
if [[ -t 1 ]]; then
    bold=$'\e[1m' red=$'\e[31m' green=$'\e[32m' plain=$'\e[0m'
else
    bold='' red='' green='' plain=''
fi
export bold red green plain

say() { printf '%s==> %s%s\n' "$bold" "$*" "$plain"; }
complain() { printf '%s%s: %s%s\n' "$red" "$(basename "$0")" "$*" "$plain" >&2; }

# Prints the comment at the top of the calling script.
print_help() { sed -n '1d; /^#/!q; s/^# \{0,1\}//p' "$0"; }

# Prints a command as a shell would read it, then runs it.
run() {
    printf '  $'
    printf ' %q' "$@"
    printf '\n'
    "$@"
}

# Prints the system uptime in milliseconds, which is not affected by changes to the wall clock.
now_ms() {
    local uptime
    read -r uptime _ < /proc/uptime
    uptime="${uptime/./}"
    printf '%d' "$((10#$uptime * 10))"
}

# Formats milliseconds as seconds: 12345 -> 12.3 s
seconds() { printf '%d.%d s' "$(($1 / 1000))" "$(($1 % 1000 / 100))"; }

# Makes the tools and libraries of build/conda the only ones that a build finds, if script/bootstrap has chosen them.
conda_environment=''
use_conda_environment() {
    [[ -z "$conda_environment" && "${LOYAL_PACKAGES:-}" != system && -f "$root/build/conda/in-use" ]] || return 0
    conda_environment="$root/build/conda"
    export PATH="$conda_environment/bin:$PATH" CMAKE_PREFIX_PATH="$conda_environment"
    export PKG_CONFIG_LIBDIR="$conda_environment/lib/pkgconfig:$conda_environment/share/pkgconfig"
}
use_conda_environment

# Runs script/bootstrap, and uses the packages that it has chosen.
bootstrap() { "$root/script/bootstrap" "$@" && use_conda_environment; }

# Prints the name of an installed clang tool of version 22.
find_clang() {
    local name="$1-22"
    if ! command -v "$name" > /dev/null; then
        complain "no $name found; script/bootstrap installs it"
        return 1
    fi
    printf '%s' "$name"
}

# in_npm_package DIRECTORY COMMAND...: runs a command there, after installing its package-lock.json if necessary.
in_npm_package() (
    cd "$root/$1" || exit
    shift
    [[ node_modules/.package-lock.json -nt package-lock.json ]] || npm ci --loglevel=error --no-audit --no-fund > /dev/null || exit
    "$@"
)

# Runs a command in each npm package.
in_npm_packages() { in_npm_package lab/player "$@" && in_npm_package client/verifier "$@"; }

# Returns true if a preset is configured for the packages that are in use.
is_configured() {
    [[ -f "$root/build/$1/build.ninja" && "$(cat "$root/build/$1/.packages" 2> /dev/null)" == "$conda_environment" ]]
}

# Configures a CMake preset if it is not configured yet, or if CMakePresets.json or the arguments have changed.
configure() {
    local preset="$1"
    shift
    local stamp="$root/build/$preset/.configured" wanted
    wanted="$(cksum < "$root/CMakePresets.json") $*"
    if ! is_configured "$preset"; then
        set -- --fresh "$@"
    elif [[ -f "$stamp" && "$(cat "$stamp")" == "$wanted" ]]; then
        return 0
    fi
    [[ -z "$conda_environment" ]] || set -- "$@" '-DCMAKE_IGNORE_PREFIX_PATH=/usr;/usr/local;/'
    (cd "$root" && cmake --preset "$preset" "$@" > "/tmp/loyal-configure-$$.log" 2>&1) || {
        cat "/tmp/loyal-configure-$$.log"
        rm -f "/tmp/loyal-configure-$$.log"
        return 1
    }
    rm -f "/tmp/loyal-configure-$$.log"
    printf '%s' "$wanted" > "$stamp"
    printf '%s' "$conda_environment" > "$root/build/$preset/.packages"
}

# build_targets PRESET TARGET...: builds, and shows the progress and the compiler's messages. Sets `warned` to the number of
# object files whose compilation printed a warning. Those files are deleted afterwards, so that the next build reports the
# warning again; that is how script/test sees the warnings of a tree that script/demo built.
build_targets() {
    local directory="$root/build/$1" started line object='' status=1
    local -A objects_with_warnings=()
    shift
    started="$(now_ms)"
    while IFS= read -r line; do
        if [[ "$line" =~ ^\[([0-9]+/[0-9]+)\]\ (.*) ]]; then
            local step="${BASH_REMATCH[1]}" what="${BASH_REMATCH[2]}"
            object=''
            [[ "$what" == "Building CXX object "* ]] || continue
            object="${what##* }" what="${what#*CMakeFiles/}"
            printf '  [%7s] %8s  compiled %s\n' "$step" "$(seconds $(($(now_ms) - started)))" "${what%%.dir/*}"
        elif [[ "$line" =~ ^build\ status\ ([0-9]+)$ ]]; then
            status="${BASH_REMATCH[1]}"
        elif [[ "$line" != "ninja: no work to do." && "$line" != "-- "* ]]; then
            printf '%s\n' "$line"
            [[ -z "$object" || "$line" != *": warning: "* ]] || objects_with_warnings["$object"]=1
        fi
    done < <(
        LC_ALL=C NINJA_STATUS='[%f/%t] ' cmake --build "$directory" --target "$@" -- -j "$jobs" -k 0 2>&1 && status=0 || status=$?
        printf 'build status %d\n' "$status"
    )
    for object in "${!objects_with_warnings[@]}"; do rm -f "$directory/$object"; done
    export warned="${#objects_with_warnings[@]}"
    return "$status"
}
