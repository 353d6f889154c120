import t from 'tap'
import { redactedJson } from '../../../agent/telemetry/redact.ts'

t.test('secrets go, and what explains a fault stays', async (t) => {
  for (const [given, shown] of [
    ['GET https://u:p@ss@dns.example:8/hook/x?k=y failed', 'GET https://dns.example:8/[redacted] failed'],
    ['socks5://u:a/b@proxy', 'socks5://[redacted]'],
    ['port "a\\"b" is wrong; "cut…', 'port [redacted] is wrong; [redacted]'],
    [
      { a: [{ b: { c: { 'X-Consul-Token': 'x' } } }] },
      { a: [{ b: { c: { 'X-Consul-Token': '[redacted]' } } }] },
    ],
    [
      { fencingToken: 4, keyFile: '/k', labels: { a: 'x' } },
      { fencingToken: 4, keyFile: '/k', labels: { a: '[redacted]' } },
    ],
  ]) {
    t.strictSame(JSON.parse(redactedJson(given)), shown)
  }
})
