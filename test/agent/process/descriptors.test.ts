import { pino } from 'pino'
import t from 'tap'
import { HTTP_CLIENTS_MAX, openFilesMax, shareDescriptors } from '../../../agent/process/descriptors.ts'

const MESH = { connectionsMax: 128, onDemandMax: 512 }

/** What the parts hold at most, at a limit: the mesh keeps to its settings only if there is enough for everybody. */
function heldBesidesMesh(limit: number): number {
  const { httpClients, dnsClients, checks } = shareDescriptors(limit, MESH)
  return httpClients + 2 * dnsClients + 2 * (checks.quickMax + checks.slowMax)
}

t.test('with the limit of the unit every part has all it wants', (t) => {
  t.strictSame(shareDescriptors(65_536, MESH), {
    httpClients: HTTP_CLIENTS_MAX,
    dnsClients: 256,
    checks: { quickMax: 64, slowMax: 256 },
    carried: { connections: 9594, relayed: 1599, listeners: 6396, flows: 3198 },
  })
  t.strictSame(shareDescriptors(Number.POSITIVE_INFINITY, MESH), {
    ...shareDescriptors(65_536, MESH),
    carried: { connections: Infinity, relayed: Infinity, listeners: Infinity, flows: Infinity },
  })
  t.end()
})

t.test('with a low limit HTTP has half, and no part has nothing', (t) => {
  t.strictSame(shareDescriptors(1024, MESH), {
    httpClients: 488,
    dnsClients: 60,
    checks: { quickMax: 15, slowMax: 60 },
    carried: { connections: 122, relayed: 21, listeners: 82, flows: 41 },
  })
  t.strictSame(shareDescriptors(160, MESH), {
    httpClients: 56,
    dnsClients: 7,
    checks: { quickMax: 2, slowMax: 7 },
    carried: { connections: 14, relayed: 3, listeners: 10, flows: 5 },
  })
  for (let limit = 64; limit < 70_000; limit = Math.ceil(limit * 1.1)) {
    t.ok(heldBesidesMesh(limit) < limit - 30, `${limit}: something is left for the store and the mesh`)
    const { httpClients, dnsClients, checks } = shareDescriptors(limit, MESH)
    t.ok(Math.min(httpClients, dnsClients, checks.quickMax, checks.slowMax) >= 1, `${limit}: each has some`)
  }
  t.end()
})

t.test('the limit of this process is found; too low a one ends the agent, a low one is told', (t) => {
  const lines: { level: number; msg: string }[] = []
  const log = pino({}, { write: (line) => void lines.push(JSON.parse(line)) })
  t.ok(openFilesMax(log) >= 64)
  lines.length = 0
  t.equal(openFilesMax(log, 1024), 1024)
  t.equal(lines.length, 0)
  t.equal(openFilesMax(log, 100), 100)
  t.match(lines, [{ level: 40, msg: /^this process may have only 100 open files: .*LimitNOFILE.*ulimit -n/ }])
  t.throws(() => openFilesMax(log, 63), {
    code: 'CST_OPEN_FILES',
    message: /^an agent needs 64 open files, and this process may have 63: .*LimitNOFILE.*ulimit -n/,
  })
  t.end()
})
