#cloud-config
# Installs Constellation at the first boot of a Debian host, and founds or joins a cluster. Fill in the first two files.
# Whoever can read this text can join the cluster while the invitation is open: see docs/reference/fleets.md.

write_files:
  - path: /run/constellation-first-boot/options
    permissions: "0600"
    content: |
      # init on the first host, and only once: a host that is built anew must join. join on all others.
      COMMAND=join
      # Flags of that command. For init, --uses is the number of other hosts, and --access enables access control.
      INIT_FLAGS='--access --uses 2 --ttl 1h'
      JOIN_FLAGS='--wait 1h'
      # The folder with the packages, and the lines of its SHA256SUMS for the architectures that you have.
      PACKAGES_URL=https://example.com/packages
      SHA256SUMS='
      CHECKSUM  constellation_0.9.0_amd64.deb
      '

  # For a new cluster: what `constellation invite prepare ADDRESS-OF-THE-FIRST-HOST` prints, the same on all hosts.
  # For one that exists: the token of `constellation invite`.
  - path: /run/constellation-first-boot/invitation
    permissions: "0600"
    content: |
      TOKEN

  # Merged into /etc/constellation/constellation.yaml, such as: node: { meta: { zone: a } }
  - path: /run/constellation-first-boot/config.yaml
    permissions: "0600"
    content: |
      {}

  - path: /run/constellation-first-boot/run
    permissions: "0600"
    content: |
      set -eu
      export DEBIAN_FRONTEND=noninteractive
      cd /run/constellation-first-boot
      # /run may be too small for the package.
      download=$(mktemp -d -p /var/tmp)
      trap 'rm -rf /run/constellation-first-boot "$download"' EXIT
      fail() { echo "constellation: $*" >&2; exit 1; }
      # A new host may have no lists of packages, or old ones.
      install_package() {
        set -- apt-get install --yes --quiet -o DPkg::Lock::Timeout=300 "$1"
        "$@" || { apt-get update --quiet && "$@"; }
      }
      # shellcheck source=/dev/null
      . ./options
      case $COMMAND in init | join) ;; *) fail 'COMMAND must be init or join' ;; esac

      architecture=$(dpkg --print-architecture) || fail 'this needs Debian or a system like it'
      line=$(echo "$SHA256SUMS" | grep -m 1 "_$architecture\.deb$") || fail "SHA256SUMS has no package for $architecture"
      name=${line##* }
      command -v curl >/dev/null || install_package curl
      curl --fail --silent --show-error --location --retry 30 --retry-delay 10 --retry-connrefused \
        --output "$download/$name" "$PACKAGES_URL/$name"
      (cd "$download" && echo "$line" | sha256sum --check) || fail "$name does not have the checksum of SHA256SUMS"
      chmod -R a+rX "$download"
      install_package "$download/$name"

      constellation config merge config.yaml
      # shellcheck disable=SC2086
      case $COMMAND in
        init) constellation init --invitation invitation $INIT_FLAGS ;;
        join) constellation join invitation $JOIN_FLAGS ;;
      esac

runcmd:
  - [sh, /run/constellation-first-boot/run]
