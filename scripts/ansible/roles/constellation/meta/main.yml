galaxy_info:
  role_name: constellation
  namespace: constellation
  author: The authors of Constellation
  description: Installs Constellation, founds or joins a cluster, and upgrades one host at a time
  license: Apache-2.0
  min_ansible_version: "2.14"
  platforms:
    - name: Debian
      versions: [bookworm]
dependencies: []
