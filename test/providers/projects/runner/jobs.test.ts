import t from 'tap'
import { hasJobCompleted } from '../../../../providers/projects/runner/update/other-hosts.ts'
import { begun } from '../../../../providers/projects/schedule/deploy.ts'
import { snapshotName } from '../../../../providers/projects/snapshots.ts'

const service = { name: 'migrate', isJob: true, joins: [] }
const plan = { services: [service], version: { number: 2, shape: { data: [], split: {} } } }

function isSkipped(move: object, fields: object = {}): Promise<boolean> {
  const project = {
    ...begun('shop', null),
    homes: [{ node: 'n2', places: { 'volume:db': { volume: 'db' } } }],
    outcomes: [{ of: 2, result: 'done', atMs: 5000 }],
    move: { to: 'n2', step: 'starting', ...move },
    ...fields,
  }
  return hasJobCompleted(
    { project, assignment: { node: 'n2' } },
    { plan, service },
    () => {},
    AbortSignal.timeout(5000),
  )
}

const from = (atMs: number) => ({
  standby: { epochs: [{ number: 2, base: snapshotName({ epoch: 1, atMs, version: 2, kind: 'copy' }) }] },
})

t.test('the job of a group runs again only on data that may lack its work', async (t) => {
  const rollout = { to: 2, jobs: { node: 'n2', completed: ['migrate'] } }
  t.ok(await isSkipped({}), 'a move')
  t.ok(await isSkipped({ kind: 'takeover' }, from(6000)), 'a copy from after the rollout')
  t.notOk(await isSkipped({ kind: 'takeover' }, from(4000)), 'an older copy')
  t.notOk(
    await isSkipped({ kind: 'takeover' }, { ...from(6000), rollout, outcomes: [] }),
    'a takeover during the rollout',
  )
  t.notOk(await isSkipped({}, { homes: [{ node: 'n2', places: {} }] }), 'move --empty')
})
