# One group is one cluster. `ansible-doc -t role -r roles constellation` explains all variables.
constellation:
  hosts:
    n1: { ansible_host: 10.0.0.1 }
    n2: { ansible_host: 10.0.0.2 }
    n3: { ansible_host: 10.0.0.3 }
  vars:
    ansible_user: root
    ansible_pipelining: true

    constellation_packages:
      amd64: { file: "{{ playbook_dir }}/../../dist/packages/constellation_0.9.0_amd64.deb" }
      arm64: { file: "{{ playbook_dir }}/../../dist/packages/constellation_0.9.0_arm64.deb" }
      # arm64: { url: "https://example.com/constellation_0.9.0_arm64.deb", checksum: "sha256:…" }

    # Where the other hosts reach a host. A first host with several addresses needs it.
    # constellation_advertise: "{{ ansible_host }}"

    # The flags of `constellation setup`. Docker must be installed for `docker` and `traefik`.
    constellation_setup:
      # In a cluster that is in use, first give your programs their tokens.
      access: true
      # docker: true
      # traefik: true
      # address: 10.0.0.50
      # domain: example.com

    # Merged into /etc/constellation/constellation.yaml.
    # constellation_config: { node: { meta: { zone: a } }, log: { level: warn } }

    # For the whole cluster, as by `constellation settings set`.
    # constellation_settings: { cluster.dead_voter_grace: 5m }
