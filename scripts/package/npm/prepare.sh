#!/bin/sh
# Builds the executable when npm installs this repository as a package: from a git URL, or with `npm install -g .`.
# npm also runs this hook for `npm ci` and `npm install` in a checkout, where it does nothing.
set -eu

# For a git URL, npm first runs a second npm in its clone. It calls this hook again afterwards.
[ -z "${_PACOTE_NO_PREPARE_:-}" ] || exit 0
here=$(pwd -P)
case $here in
  */_cacache/tmp/git-clone*)
    # The second npm inherits --global. So it installs nothing in the clone, and puts a link to the clone where the package
    # belongs. The package would be unpacked through that link, and deleted with the clone.
    installed=${npm_config_global_prefix:-}/lib/node_modules/constellation
    if [ -L "$installed" ] && [ "$(readlink -f "$installed")" = "$here" ]; then
      rm "$installed"
      mkdir "$installed"
    fi
    ;;
  *) [ "${npm_config_global:-}" = true ] || [ "${npm_command:-}" = pack ] || exit 0 ;;
esac

# What the user allowed for the package does not apply here: package.json says which of its own tools may run scripts.
unset npm_config_allow_scripts
if [ ! -x node_modules/node/bin/node ]; then
  env -u npm_config_global -u npm_config_location -u npm_config_prefix -u npm_config_install_links \
    _PACOTE_NO_PREPARE_=nested npm ci --include=dev --no-audit --no-fund >&2
fi
exec sh scripts/bundled-node/run.sh scripts/build.ts >&2
