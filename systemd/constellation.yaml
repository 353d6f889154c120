# Settings of the Constellation agent. What is commented out shows the default or an example.
# Check a change with `constellation validate /etc/constellation/constellation.yaml`, then `systemctl reload constellation`;
# what cannot be reloaded is named in the log and takes `systemctl restart constellation`.

node:
  # Unique in the cluster. The default is the host name.
  # name: n1
  # Which node is preferred as the holder of leases: the lower, the sooner.
  priority: 100
  # meta: { zone: a }
  # Where public DNS leads visitors of this host. A node with a zone finds that out by itself.
  # public_ipv4: 203.0.113.7

cluster:
  name: constellation
  # The same file on every node. Copy it to the others before they join.
  key_file: /etc/constellation/cluster.key
  # The first cluster: the same two lines on each of its nodes, with the addresses of the others.
  # join: [ "10.0.0.1:7946", "10.0.0.3:7946" ]
  # bootstrap_expect: 3

data_dir: /var/lib/constellation

# The port that other nodes connect to. Listen on an address that they can reach.
mesh:
  # What they are told to dial, where that differs.
  # advertise: "10.0.0.2:7946"
  listen: "127.0.0.1:7946"

# Until `constellation access enable`, whoever reaches HTTP can change the cluster. DNS answers anybody.
http:
  listen: "127.0.0.1:8500"
# HTTPS beside it, with certificates that the cluster makes. `constellation tls ca` prints their root.
# tls: { auto: true, listen: "127.0.0.1:8501" }
dns:
  listen: "127.0.0.1:8600"
  domain: constellation

# An unused address of the local network that follows a living node. It needs the drop-in floating-address.conf.
# lb: { address: 192.168.1.250, interface: eth0 }

providers:
  traefik: {}
  # Containers of this host with the label traefik.enable=true or constellation.enable=true are services of it. The user
  # constellation must be in the group that may open the socket: `usermod -aG docker constellation`, then a restart.
  # docker: {}
  # Public DNS: example.com follows a living node. Take the line for your service, or use `settings set`. Give the file of the
  # secret the owner root:constellation and the mode 640. Nothing is written before `constellation dns apply`.
  # cloudflare: { zone: example.com, token_file: /etc/constellation/cloudflare.token }
  # rfc2136: { zone: example.com, server: 192.168.1.2, key_file: /etc/constellation/tsig.key }
