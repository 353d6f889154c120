#!/bin/sh
# Prints a word for each thing that is outdated:
#   package  the package in the file $1 is not installed. Files are compared, because builds can have the same version.
#   process  the agent runs another program than the installed one.
#   turn     the file $2 says that the last turn of this host did not end well.
set -eu
wanted=$(dpkg-deb --info "$1" md5sums)
# shellcheck disable=SC2016
status=$(dpkg-query --show --showformat '${db:Status-Status}' constellation 2>/dev/null) || true
if [ "$status" != installed ] || [ "$wanted" != "$(dpkg-query --control-show constellation md5sums)" ]; then echo package; fi

pid=$(systemctl show --value --property MainPID constellation)
if [ "$(stat -L -c %i "/proc/$pid/exe" 2>&1)" != "$(stat -c %i /usr/bin/constellation 2>&1)" ]; then echo process; fi

if [ -e "$2" ]; then echo turn; fi
