import t from 'tap'
import { alertSource } from '../../../../agent/features/notify/alert-source.ts'
import { diagnose } from '../../../../agent/findings/diagnosis.ts'
import type { Finding } from '../../../../agent/findings/finding.ts'
import { finding, TABLES } from '../../tables.ts'

const host = finding('host-failed', { node: 'n2', seen: 'n2 does not answer' })
const check = finding('check-failing', { node: 'n2', service: 'web', seen: 'web\n\u202eis down' })
const reboot = finding('reboot-unfinished', { node: 'n2', seen: 'n2 stays drained' })

/** The situation with these findings, while n2 is as described. */
function situationOf(
  found: readonly Finding[],
  { status = 'alive', cordoned = false, checks = [''], ids = ['a', 'b'], others = [] as object[] } = {},
  toldBefore: readonly Finding[] | null = null,
) {
  const node = { cordoned, record: { name: 'n2', checks: new Set(checks), services: new Map() } }
  const looking = alertSource(
    {
      findings: {
        subscribe(listener) {
          listener(diagnose(TABLES.codes, found))
          return () => {}
        },
      },
      catalog: {
        node: () => node,
        instances: () => [...ids.map((id) => ({ node, service: { id } })), ...others],
      } as never,
      membership: { members: () => [{ name: 'n2', status }] } as never,
    },
    toldBefore,
  )
  looking.watch(() => {})
  return looking.situation()
}

t.test('maintenance and cordons silence, and a dead host hides whether its services are well', async (t) => {
  const cases = [
    [host, { status: 'failed', checks: ['_node_maintenance'] }, 'silenced'],
    [host, { status: 'failed', cordoned: true }, 'silenced'],
    [host, { cordoned: true }, 'watched'],
    [host, { status: 'left' }, 'removed'],
    [reboot, { cordoned: true }, 'watched'],
    [check, {}, 'watched'],
    [check, { status: 'failed' }, 'unseen'],
    [check, { checks: ['_service_maintenance:a'] }, 'unseen'],
    [check, { checks: ['_service_maintenance:a'], ids: ['a'] }, 'silenced'],
    [check, { ids: [] }, 'removed'],
  ] satisfies [Finding, Parameters<typeof situationOf>[1], string][]
  for (const [found, n2, expected] of cases)
    t.equal(situationOf([], n2)?.standing(found), expected, JSON.stringify([found.code, n2]))
})

t.test('effects go with their cause, each on one line', async (t) => {
  t.same(
    situationOf([host, check])?.causes.map(({ id, effects }) => [id, effects]),
    [[host.id, ['n2: web\\n\\u202eis down']]],
  )
})

t.test('without a quorum, dead hosts and what was told are no news', async (t) => {
  t.same(situationOf([host, reboot], {}, [reboot])?.causes, [])
})

t.test('a run-once copy that has moved is not removed', async (t) => {
  const onN1 = (labels: object) => ({
    ids: [],
    others: [{ node: { record: { name: 'n1' } }, service: { id: 'c', labels } }],
  })
  const once = onN1({ 'constellation.run-once': 'true' })
  const again = finding('check-failing', { node: 'n1', service: 'web', seen: '' })
  t.equal(situationOf([], once)?.standing(check), 'watched')
  t.equal(situationOf([again], once)?.standing(check), 'unseen', 'the fault has moved with it')
  t.equal(situationOf([], onN1({}))?.standing(check), 'removed')
})

t.test('a dead service is one cause, which ends with its last copy', async (t) => {
  const on = (node: string) =>
    finding('check-failing', { node, service: 'web', severity: 'fail', seen: node })
  const [dead, ...more] = situationOf([on('n1'), on('n2')])?.causes ?? []
  t.match([dead, ...more], [{ id: 'check-failing::web', seen: '"web" is down on n1 and n2' }])
  t.ok(situationOf([on('n2')])?.present.has(dead.id))
  t.equal(situationOf([])?.standing(dead), 'watched')
  t.equal(situationOf([], { cordoned: true })?.standing(dead), 'silenced')
  t.equal(situationOf([], { status: 'failed' })?.standing(dead), 'unseen')
  t.equal(situationOf([], { ids: [] })?.standing(dead), 'removed')
})

t.test('a service that somebody has removed wakes nobody', async (t) => {
  t.same(situationOf([finding('no-server', { node: null, service: 'web', seen: '' })])?.causes, [])
})
