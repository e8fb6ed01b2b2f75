"""The command ``completion``: scripts that make shells ask ``kubectl_complete-sluice``."""

from enum import StrEnum
from typing import Annotated, Final

import typer


class CompletedShell(StrEnum):
    """A shell that has a script."""

    BASH = "bash"
    ZSH = "zsh"
    FISH = "fish"


_SCRIPTS: Final = {
    # Bash breaks words at : and =, and replaces only the part after them, which is $2.
    CompletedShell.BASH: r"""_sluice() {
  local line=${COMP_LINE:0:COMP_POINT} words typed one
  read -ra words <<<"$line"
  [[ $line == *' ' ]] && words+=('')
  typed=${words[${#words[@]}-1]}
  typed=${typed#--*=}
  COMPREPLY=()
  while IFS=$'\t' read -r one _; do
    case $one in
      :0) compopt -o default 2>/dev/null ;;
      :*) ;;
      *) COMPREPLY+=("${one#"${typed%"$2"}"}") ;;
    esac
  done < <(kubectl_complete-sluice "${words[@]:1}" 2>/dev/null)
}
complete -F _sluice sluice kubectl-sluice
# kubectl's own script needs the package bash-completion. Without that, only "kubectl sluice" is completed.
_kubectl_sluice() {
  if declare -F _get_comp_words_by_ref >/dev/null; then
    source <(kubectl completion bash 2>/dev/null)
    return 124 # bash tries again, with that script
  fi
  local line=${COMP_LINE:0:COMP_POINT}
  [[ $line == *' sluice '* ]] || { compopt -o default 2>/dev/null; return 0; }
  line="${line%% sluice *} ${line#* sluice }"
  COMP_LINE=$line COMP_POINT=${#line} _sluice "$@"
}
complete -p kubectl &>/dev/null || complete -F _kubectl_sluice kubectl""",
    CompletedShell.ZSH: r"""(( $+functions[compdef] )) || { autoload -Uz compinit && compinit }
_sluice() {
  local -a lines=("${(@f)$(kubectl_complete-sluice "${(@Q)words[2,CURRENT-1]}" "$PREFIX" 2>/dev/null)}")
  compset -P 1 '--*='
  if [[ $lines[-1] == :0 ]]; then _files; return; fi
  lines=("${(@)${(@)lines[1,-2]//:/\\:}/$'\t'/:}")
  _describe sluice lines
}
compdef _sluice sluice kubectl-sluice
(( $+_comps[kubectl] )) || source <(kubectl completion zsh 2>/dev/null)""",
    CompletedShell.FISH: r"""function __sluice_complete
    set -l typed (commandline -ct)
    set -l flag (string match -r -- '^--[^=]*=' "$typed")
    set -l lines (kubectl_complete-sluice (commandline -opc)[2..] "$typed" 2>/dev/null)
    # The last line says whether files are offered.
    if test "$lines[-1]" = :0
        __fish_complete_path "$typed"
    else
        string join \n -- "$flag"(string match -v -- ':*' $lines)
    end
end
complete -c sluice -c kubectl-sluice -f -a '(__sluice_complete)'
# For "kubectl sluice", the shell asks kubectl.
kubectl completion fish 2>/dev/null | source""",
}


def completion(shell: Annotated[CompletedShell, typer.Argument(metavar="SHELL", help="bash, zsh or fish.")]) -> None:
    """Print the script that lets a shell complete commands, flags and names.

    \b
    ~/.bashrc:                   source <(kubectl sluice completion bash)
    ~/.zshrc:                    source <(kubectl sluice completion zsh)
    ~/.config/fish/config.fish:  kubectl sluice completion fish | source
    """
    typer.echo(_SCRIPTS[shell])
