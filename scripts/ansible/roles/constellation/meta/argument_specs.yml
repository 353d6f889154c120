argument_specs:
  main:
    short_description: Install Constellation, found or join a cluster, and upgrade one host at a time
    options:
      constellation_packages:
        description: The Debian package for each architecture. A host gets it whenever its files differ, whatever its version says.
        type: dict
        required: true
        options:
          amd64: &package
            description: Either I(file), or I(url) with I(checksum).
            type: dict
            options:
              file:
                description: Path on the machine that runs Ansible.
                type: path
              url:
                description: Where each host downloads it.
                type: str
              checksum:
                description: C(sha256:HEX), or C(sha256:URL) of a file such as SHA256SUMS.
                type: str
          arm64: *package
      constellation_group:
        description: The group of the inventory that has all hosts of this cluster.
        type: str
        default: constellation
      constellation_node:
        description: Name of a new node. The default is the host name.
        type: str
      constellation_advertise:
        description: IP or IP:PORT at which the others reach a new node.
        type: str
      constellation_setup:
        description: The flags of C(constellation init), C(join) and C(setup). Leaving one out does not undo it.
        type: dict
        default: {}
        options:
          access: { type: bool, description: Enable access control. The first token is written to /etc/constellation/operator.token on one host. }
          docker: { type: bool, description: Register the containers of the host. The agent gets the power of root. }
          projects: { type: bool, description: Run Compose projects. Whoever may deploy is root on the host. }
          traefik: { type: bool, description: Run Traefik in a container. }
          traefik_image: { type: str, description: The image for that. }
          bridge: { type: bool, description: Let containers in bridge networks reach tunnels. }
          project_addresses: { type: bool, description: Let the host take the addresses of projects. }
          address: { type: str, description: The floating address of the cluster. }
          domain: { type: str, description: The domain of services whose labels give no rule. }
      constellation_config:
        description: Merged into the configuration file of the host, in the form of that file. Null removes a setting.
        type: dict
        default: {}
      constellation_settings:
        description: Cluster-wide settings by their dotted names. Null unsets one. Give all hosts the same.
        type: dict
        default: {}
      constellation_replace:
        description: Let a host that has lost its data take the place of the dead node of its name, as C(join --replace) does.
        type: bool
        default: false
      constellation_timeout:
        description: About how many seconds to wait for a healthy cluster, before and after the turn of each host.
        type: int
        default: 300
      constellation_settle:
        description: Seconds for which an agent must keep running after its turn, before the next host goes.
        type: int
        default: 10
      constellation_ignore:
        description: Names of nodes that need not be healthy, as long as a majority of the voters is.
        type: list
        elements: str
        default: []
      constellation_force:
        description: Do not wait for a healthy cluster before a turn. For mending one host, with C(--limit).
        type: bool
        default: false
