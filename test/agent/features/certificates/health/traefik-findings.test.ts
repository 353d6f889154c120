import t from 'tap'
import {
  secretFindings,
  servedFindings,
  warnedNames,
} from '../../../../../agent/features/certificates/health/traefik-findings.ts'
import type { ServedObservation } from '../../../../../providers/certificates/health/served-watch.ts'
import { certificateFor } from '../../../../providers/certificates/health/made-up.ts'

const NOW = 1000

function observation(
  verdict: ServedObservation['verdict'],
  { isRouted = true, notAfter = 2 * NOW } = {},
): ServedObservation {
  const target = { name: 'a.test', isRouted, certificates: [certificateFor(['a.test'], { notAfter })] }
  return { target, verdict, handshake: { kind: 'unknown-name' } }
}

t.test('what a poller has shown', async (t) => {
  const find = (more: object, warned: readonly string[] = []) =>
    secretFindings(
      'n1',
      [{ address: '10.0.0.9', isLocal: true, keys: 'valid', status: 200, agoMs: 0, ...more }],
      warned,
    )
  t.strictSame(find({}), [])
  t.match(find({ keys: 'none' }), [{ severity: 'warn', seen: /without the secret/ }])
  t.match(find({ keys: 'none' }, ['a.test']), [{ severity: 'fail' }])
  t.match(find({ keys: 'wrong' }), [{ seen: /a secret that is not that/ }])
  t.strictSame(find({ keys: 'wrong', status: 403 }), [], 'that is traefik-refused')
  t.match(find({ keys: 'exposed', isLocal: false }, ['a.test']), [
    { id: 'traefik-without-certificates:n1:10.0.0.9', severity: 'warn', remedy: /https/ },
  ])
})

t.test('a host is blamed only for warnings that another host would not give', async (t) => {
  const judged = (each: ServedObservation) => [
    warnedNames([each], NOW).length,
    ...servedFindings('n1', null, [each], NOW).map(({ severity }) => severity),
  ]
  t.strictSame(judged(observation('cluster')), [0])
  for (const verdict of ['default', 'none', 'invalid'] as const)
    t.strictSame(judged(observation(verdict)), [1, 'fail'])
  t.strictSame(judged(observation('own')), [0, 'warn'])
  t.strictSame(judged(observation('default', { isRouted: false })), [0, 'warn'])
  t.strictSame(judged(observation('own', { isRouted: false })), [0])
  t.strictSame(judged(observation('default', { notAfter: 0 })), [0, 'warn'], "the cluster's has expired")
})
