const NO_ENGINE = ['docker-forbidden', 'docker-missing'] as const
const NO_PORT = ['port-on-loopback', 'port-not-published'] as const

/** What can be wrong with services and the ways to them. */
export const SERVICE_CODES = {
  'docker-forbidden': {
    check: 'docker',
    severity: 'fail',
    meaning:
      'The agent may not use the socket of the container engine. For Podman, a rootless engine or a proxy the finding names another remedy.',
    remedy:
      'Run `usermod -aG docker constellation` and restart the agent; a container gets the group with `--group-add`. That group is as good as root.',
  },
  'docker-missing': {
    check: 'docker',
    severity: 'fail',
    afterMs: 5000,
    meaning: '`providers.docker` is on, and no engine answers.',
    remedy:
      'Start the engine. Rootless Docker and Podman use another path: set `providers.docker.socket` as docs/guides/docker.md describes. Without containers, turn `providers.docker` off.',
  },
  'port-on-loopback': {
    check: 'docker',
    severity: 'fail',
    dependsOn: NO_ENGINE,
    meaning: 'The port of a container is published on loopback, so other hosts cannot use it.',
    remedy: 'Publish it on all addresses, or on that of the node.',
  },
  'port-not-published': {
    check: 'docker',
    severity: 'fail',
    dependsOn: NO_ENGINE,
    meaning: 'A container is a service, but other hosts have no way to its port.',
    remedy: 'Add `ports:` to the container, or list its network in `providers.docker.routable_networks`.',
  },
  'container-label': {
    check: 'docker',
    severity: 'warn',
    dependsOn: NO_ENGINE,
    meaning: 'A `constellation.*` label of a container is unknown, has a wrong value or has no effect.',
    remedy:
      'Correct the label and create the container again; `constellation docker` shows what became of it.',
  },
  'service-file': {
    check: 'config',
    severity: 'warn',
    meaning: 'A service file has a mistake. Its last good version stays in force.',
    remedy: 'Correct the file; the agent reads it again by itself.',
  },
  'check-failing': {
    check: 'services',
    severity: 'warn',
    afterMs: 500,
    dependsOn: ['host-failed', ...NO_ENGINE, ...NO_PORT],
    meaning:
      'A health check does not pass. This is a failure if it leaves a service without a usable instance. Maintenance and cordons are no findings.',
    remedy: 'Look at what is checked. If it is down on purpose, say so with `constellation maint`.',
  },
  'service-on-loopback': {
    check: 'services',
    severity: 'fail',
    meaning:
      'A service passes its checks and is registered at the address of its node, but listens on loopback only.',
    remedy: 'Make the program listen on 0.0.0.0 or on the address of the node.',
  },
  'route-label': {
    check: 'traefik',
    severity: 'fail',
    dependsOn: ['host-failed', ...NO_PORT],
    meaning:
      'A `traefik.*` label has a mistake, so a route is missing. A label that only has no effect is a warning.',
    remedy: 'Correct the label; `constellation traefik explain SERVICE` shows what became of each.',
  },
  'route-conflict': {
    check: 'traefik',
    severity: 'warn',
    afterMs: 10_000,
    dependsOn: ['host-failed'],
    meaning: 'Several instances define one router, service or middleware differently.',
    remedy: 'Give all copies the same labels, or the objects different names.',
  },
  'traefik-polls-remote': {
    check: 'traefik',
    severity: 'warn',
    meaning: 'Traefik on one node asks the agent of another. If that one dies, it gets no news.',
    remedy: 'Set its `providers.http.endpoint` to its own host: `http://127.0.0.1:8500/api/v1/traefik`.',
  },
  'traefik-not-polling': {
    check: 'traefik',
    severity: 'warn',
    dependsOn: ['host-failed'],
    meaning: 'Services have routes, and no node has been asked for them for two minutes.',
    remedy:
      'Check that Traefik runs, has `providers.http.endpoint`, and reaches the agent from its container.',
  },
  'address-conflict': {
    check: 'entry',
    severity: 'fail',
    meaning: 'A machine outside the cluster answers for a floating address.',
    remedy: 'Take the address from that machine and out of the DHCP range, or choose another `lb.address`.',
  },
  'address-unable': {
    check: 'entry',
    severity: 'fail',
    meaning: 'A host cannot take a floating address. This is a warning while another host holds its lease.',
    remedy:
      'Check `lb.address` and `lb.interface`, and that the agent has the capabilities of `floating-address.conf`.',
  },
  'entry-down': {
    check: 'entry',
    severity: 'fail',
    afterMs: 5000,
    meaning: 'The node where visitors arrive cannot serve them. Other nodes need no proxy.',
    remedy: 'Start the proxy on this or another node, or correct `lb.check`.',
  },
  'zone-failing': {
    check: 'zones',
    severity: 'fail',
    afterMs: 10_000,
    dependsOn: ['no-quorum'],
    meaning: 'A public zone cannot be read or written.',
    remedy: '`constellation dns check` names the step that fails.',
  },
  'zone-waiting': {
    check: 'zones',
    severity: 'warn',
    meaning: 'Changes to a public zone wait for an operator: the first ones, or many deletions.',
    remedy: 'Read `constellation dns plan`, then run `constellation dns apply`.',
  },
  'zone-record': {
    check: 'zones',
    severity: 'warn',
    afterMs: 10_000,
    dependsOn: ['zone-failing', 'entry-down'],
    meaning:
      'A name cannot be published, for example because a foreign record has it, or it may not work as it is published.',
    remedy: 'See `constellation dns plan`; `constellation dns adopt NAME` takes a foreign record over.',
  },
} as const
