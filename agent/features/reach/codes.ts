import { findingsOf } from '../../findings/finding.ts'

/** What can be wrong with tunnels and the addresses of services. */
export const REACH_CODES = {
  'tunnel-port-taken': {
    check: 'reach',
    severity: 'fail',
    afterMs: 5000,
    dependsOn: ['local-route-missing'],
    meaning:
      'The agent cannot listen at the local addresses of tunnels, so clients on its host do not reach those copies. Mostly a program listens on that port at all addresses.',
    remedy:
      'Find the program with `ss -ltnp` and give it another port, or choose one for all hosts with `constellation settings set providers.reach.port PORT`. That moves the members of tunnelled Redis and MongoDB sets.',
  },
  'tunnel-broken': {
    check: 'reach',
    severity: 'fail',
    dependsOn: ['host-failed', 'host-suspect'],
    ofAll: 'takes no connections through its tunnel',
    meaning:
      'A copy counts as usable, but a connection through its tunnel fails. Only `status` and `doctor` try that.',
    remedy:
      'See that the program listens on that port, and at all addresses of its container, not only at 127.0.0.1. Its own host must reach the container, which it does not in a macvlan network or with rootless Docker: publish the port there.',
  },
  'tunnel-forbidden': {
    check: 'reach',
    severity: 'warn',
    meaning:
      'A host has a Traefik, and `constellation.reach.nodes` keeps it from a tunnel that an HTTP route leads to.',
    remedy: 'Add the host to that label. If no visitor is meant to arrive there, stop its Traefik.',
  },
  'reach-busy': {
    check: 'reach',
    severity: 'warn',
    meaning:
      'In the last minute, the quota of a service or a bound of the agent has turned a connection away.',
    remedy:
      'Raise `constellation.reach.connections`. The connections that each Traefik keeps open between requests count too.',
  },
  'two-primaries': {
    check: 'reach',
    severity: 'fail',
    afterMs: 5000,
    meaning:
      'Two healthy copies of a service with `constellation.any` or `constellation.role` have the tag `primary` or `master`. Until one is left, `primary.NAME.any` leads to neither.',
    remedy:
      'Find out which one has the newest data. Stop the other, or make it a replica with the tools of the database.',
  },
  'any-not-listening': {
    check: 'reach',
    severity: 'fail',
    afterMs: 5000,
    meaning:
      'The agent cannot listen at the address of a service with `constellation.any`, so its names do not resolve on that host. Mostly a program listens on that port at all addresses.',
    remedy:
      "Find the program with `ss -ltnp` and bind it to the host's own address, or give the service another `constellation.any.port`.",
  },
  'any-too-many-names': {
    check: 'reach',
    severity: 'warn',
    meaning:
      'A service with `constellation.any` has more tags than can get an address, or too many services have that label.',
    remedy: 'Remove tags, or write them as `key=value`, which needs no address.',
  },
  'reach-wish-wrong': {
    check: 'reach',
    severity: 'warn',
    meaning:
      'A tag that begins with `constellation.any`, `constellation.reach` or `constellation.tunnel` is wrong, a limit has no effect, or the copies of a service name different ports.',
    remedy: 'Correct the tag, and register the service again.',
  },
} as const

/** Makes a finding with one of these codes. */
export const finding = findingsOf(REACH_CODES)
