#!/usr/bin/env bash
# Checks an installed Constellation agent with `constellation doctor --installed`. See --help.
set -euo pipefail

USAGE="Usage: verify.sh [OPTIONS]

Runs constellation doctor --installed. One line per check: ok, warn, skip (off, or not checked), FAIL.

  --binary FILE           the executable (default: constellation from PATH, else /usr/local/bin/constellation)
  --config FILE           its configuration (default: /etc/constellation/constellation.yaml)
  --http-addr HOST:PORT   its HTTP API (default: \$CONSTELLATION_HTTP_ADDR, else http.listen of the configuration)
  --root DIR              look for unit, configuration, key and data below DIR instead of /
  --quiet                 print only warnings and failures
  --json                  print one JSON array of {check, status, message}
  -h, --help              this text

Exit codes: 0 nothing failed, 1 something is wrong, 64 usage."

binary=
root=
json=no
options=(--installed)

usage_error() {
  printf 'verify.sh: %s\nTry --help.\n' "$*" >&2
  exit 64
}

while (($# > 0)); do
  case $1 in
    --binary=* | --config=* | --http-addr=* | --root=*) set -- "${1%%=*}" "${1#*=}" "${@:2}" ;;
    --binary | --config | --http-addr | --root)
      [[ -n ${2:-} ]] || usage_error "$1 needs a value"
      if [[ $1 == --binary ]]; then binary=$2; else options+=("$1" "${2%/}"); fi
      if [[ $1 == --root ]]; then root=${2%/}; fi
      shift 2
      ;;
    --quiet) options+=("$1") && shift ;;
    --json) json=yes && options+=("$1") && shift ;;
    -h | --help) printf '%s\n' "$USAGE" && exit 0 ;;
    *) usage_error "unknown argument: $1" ;;
  esac
done

# fail MESSAGE: the one line that the executable cannot print by itself.
fail() {
  local text=${1//[[:cntrl:]]/ }
  if [[ $json == yes ]]; then
    text=${text//\\/\\\\}
    printf '[{"check":"binary","status":"fail","message":"%s"}]\n' "${text//\"/\\\"}"
  else
    printf 'FAIL  binary    %s\n' "$text"
  fi
  exit 1
}

if [[ -z $binary && -z $root ]]; then binary=$(command -v constellation || true); fi
if [[ -z $binary ]]; then binary=$root/usr/local/bin/constellation; fi
[[ -x $binary ]] || fail "$binary is not there or not executable"
help=$(timeout --kill-after=1s 10s "$binary" --help 2>&1 </dev/null) || fail "$binary does not run: ${help:-no answer}"
[[ $help == *doctor* ]] || fail "$binary is older than this script: run scripts/install.sh"
# Root's current context may name other hosts.
export CONSTELLATION_CONTEXT=local
exec "$binary" doctor "${options[@]}"
