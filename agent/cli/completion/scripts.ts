/*
 * The scripts know no command, so they fit every release. They hand the command line to `constellation __complete` on standard
 * input, where other users cannot see it, and never evaluate the answer (`answer.ts`).
 */

const BASH = `# Completion of constellation for bash.
_constellation() {
  local -a lines
  mapfile -t lines < <(printf '%s\\0%s' "\${COMP_LINE:0:COMP_POINT}" "$2" | command constellation __complete 2>/dev/null)
  COMPREPLY=("\${lines[@]:1}")
  case \${lines[0]-} in
    files) compopt -o default ;;
    folders) compopt -o dirnames ;;
  esac
  if [[ \${COMPREPLY[0]-} == */ ]]; then compopt -o nospace; fi
}
complete -F _constellation constellation
`

const ZSH = `#compdef constellation
_constellation() {
  local -a lines described names levels expl
  local line word result=1
  lines=("\${(@f)$(print -rn -- "\${words[1,CURRENT-1]} $QIPREFIX$PREFIX" | command constellation __complete 2>/dev/null)}")
  case $lines[1] in
    files) compset -P 1 '--*='; _files; return ;;
    folders) compset -P 1 '--*='; _files -/; return ;;
  esac
  for line in "\${(@)lines[2,-1]}"; do
    word=\${line%%$'\\t'*}
    case $line in
      */$'\\t') levels+=("$word") ;;
      *$'\\t') names+=("$word") ;;
      *) described+=("$word:\${line#*$'\\t'}") ;;
    esac
  done
  _describe 'command or option' described && result=0
  _wanted names expl name compadd -a names && result=0
  _wanted names expl name compadd -S '' -a levels && result=0
  return result
}
if [[ $funcstack[1] == _constellation ]]; then _constellation "$@"; else compdef _constellation constellation; fi
`

const FISH = `# Completion of constellation for fish.
function __constellation_complete
    set -l line (commandline -cp)
    set -l lines (printf '%s' "$line" | command constellation __complete 2>/dev/null)
    switch "$lines[1]"
        case files
            # fish offers files to a command that it does not know.
            complete -C "__constellation_files "(commandline -ct)
        case folders
            __fish_complete_directories (commandline -ct)
        case words
            string join -- \\n $lines[2..]
    end
end
complete -c constellation -f -a '(__constellation_complete)'
`

/** The completion script of each shell. */
export const SCRIPTS = { bash: BASH, zsh: ZSH, fish: FISH } as const
