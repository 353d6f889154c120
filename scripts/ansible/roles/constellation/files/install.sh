#!/bin/sh
# Installs the package in the file $1. Ansible's module for apt would skip another build of the installed version.
set -eu
export DEBIAN_FRONTEND=noninteractive

install_package() {
  apt-get install --yes --quiet --reinstall --allow-downgrades -o DPkg::Lock::Timeout=300 -o DPkg::Options::=--force-confold "$1"
}

# A new host may have no lists of packages, or old ones, and the dependencies need them.
install_package "$1" || { apt-get update --quiet && install_package "$1"; }
