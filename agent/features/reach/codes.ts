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
      'Find the program with `ss -ltnp` and give it another port, or choose one for all hosts with `constellation settings set providers.reach.port PORT`.',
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
} as const

/** Makes a finding with one of these codes. */
export const finding = findingsOf(REACH_CODES)
