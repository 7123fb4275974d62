# Tab for `loyal` in Bash. The program knows what can follow.
# shellcheck shell=bash

_loyal() {
    local line="${COMP_LINE:0:COMP_POINT}"
    mapfile -t COMPREPLY < <("$1" complete -- "loyal ${line#*"$1"}" 2> /dev/null)
    # Bash begins a new word behind "=".
    [[ "${line##* }" != --*=* ]] || COMPREPLY=("${COMPREPLY[@]#*=}")
    # Names of files are left to Bash, which knows how to quote them.
    [[ ! -e "${COMPREPLY[0]:-}" || "${COMPREPLY[0]}" != *[./\ ]* ]] || COMPREPLY=()
}
complete -o default -F _loyal loyal
