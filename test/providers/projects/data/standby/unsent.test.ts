import t from 'tap'
import { ProjectPool } from '../../../../../providers/projects/data/standby/project-pool.ts'
import { snapshotName, snapshotsIn } from '../../../../../providers/projects/model/snapshots.ts'
import { StandbyModel } from '../../schedule/standby/model.ts'

t.test('unsent writes bear the version that last started on their host', async (t) => {
  const { record } = new StandbyModel().deploy('good', { isWanted: true }).pass(20)
  const snapshots = [
    snapshotName({ epoch: 1, atMs: 1, version: 6, kind: 'copy' }),
    snapshotName({ epoch: 1, atMs: 2, version: 7, kind: 'deploy' }),
    snapshotName({ epoch: 2, atMs: 3, version: 8, kind: 'copy' }),
  ]
  const files = {
    contents: async () => ({ live: [1], snapshots }),
    writers: async () => [],
    readText: async () => null,
    snapshot: async ({ name }) => snapshots.push(name),
    deleteLive: async () => {},
  }
  const pool = new ProjectPool('shop', {
    node: 'n2',
    stateDir: t.testdir(),
    pools: { get: () => files, list: async () => ['shop'] },
    now: () => ({ wallMs: 9 }),
    log: { warn: () => {} },
  })
  pool.hideNames = async () => {}
  const { signal } = new AbortController()
  await pool.alone(signal, () => pool.retire(record, signal))
  t.has(snapshotsIn(pool.unsent), [{ epoch: 1, version: 7 }])
})
