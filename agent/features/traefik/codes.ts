import { findingsOf } from '../../findings/finding.ts'

/** What can be wrong with routes and with the Traefik that asks for them. */
export const TRAEFIK_CODES = {
  'route-label': {
    check: 'traefik',
    severity: 'fail',
    dependsOn: [
      'host-failed',
      'port-on-loopback',
      'port-not-published',
      'container-address-twice',
      'container-address-local',
    ],
    ofAll: 'has a mistake in its labels',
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
} as const

/** Makes a finding with one of these codes. */
export const finding = findingsOf(TRAEFIK_CODES)
