import { findingsOf } from '../../../findings/finding.ts'

const HOST_AWAY = ['host-failed', 'no-quorum'] as const

/** What can be wrong with the servers behind the routes. */
export const SERVER_CODES = {
  'no-server': {
    check: 'traefik',
    severity: 'warn',
    afterMs: 5000,
    meaning:
      'All copies of a service were removed or taken out, so its routes answer 503. Somebody has asked for that, so it causes no notification.',
    remedy:
      'Start a copy, or end its cordon, maintenance or `constellation.drain`. The routes of a service that is removed for good end by themselves after `providers.traefik.grace`.',
  },
  'server-unreachable': {
    check: 'traefik',
    severity: 'fail',
    dependsOn: [...HOST_AWAY, 'service-on-loopback'],
    ofAll: 'takes no connections',
    meaning:
      'A copy counts as usable, but a host with a Traefik cannot connect to its port. Only `status` and `doctor` try that.',
    remedy:
      'See that the program listens, and that the firewall of its host lets the other hosts in on that port. For a port that Docker publishes, the rules for forwarded packets count.',
  },
  'server-failing': {
    check: 'traefik',
    severity: 'fail',
    dependsOn: [...HOST_AWAY, 'tunnel-broken', 'reach-busy', 'address-flapping'],
    ofAll: 'fails its visitors',
    meaning:
      'A copy counts as usable and takes connections, but does not answer `HEAD /` within 4 s. An answer of 500 or more, except 501, or a closed connection, is a warning. A copy with an HTTP check gets only a warning, and only for the wait. Only `status` and `doctor` try that.',
    remedy:
      'Read the log of that copy, and restart it if it hangs. With a health check, such as the label `constellation.check.http=/`, it gets no visitors while it fails.',
  },
} as const

/** Makes a finding with one of these codes. */
export const finding = findingsOf(SERVER_CODES)
