# Bash completion for `loyal`. The candidates come from `loyal complete`.
# shellcheck shell=bash

_loyal() {
    local line="${COMP_LINE:0:COMP_POINT}"
    mapfile -t COMPREPLY < <("$1" complete -- "loyal ${line#*"$1"}" 2> /dev/null)
    # Bash starts a new word after "=" and ":", so strip what precedes them, such as "--option=", from the candidates.
    local word="${line##* }"
    local head="${word%"${word##*[=:]}"}"
    COMPREPLY=("${COMPREPLY[@]#"$head"}")
    [[ "${COMPREPLY[*]}" != *= ]] || compopt -o nospace 2> /dev/null
    # Leave file names to Bash's default completion, which quotes them correctly.
    [[ ! -e "${COMPREPLY[0]:-}" || "${COMPREPLY[0]}" != *[./\ ]* ]] || COMPREPLY=()
}
complete -o default -F _loyal loyal
