import t from 'tap'
import { ProjectPool } from '../../../../../providers/projects/data/standby/project-pool.ts'
import { prunableIn, prunableInMove } from '../../../../../providers/projects/data/standby/pruning.ts'
import { snapshotName, snapshotsIn } from '../../../../../providers/projects/model/snapshots.ts'
import { memoryLog } from '../../../../discovery/health/fixtures.ts'

const NOW_MS = Date.parse('2026-05-01T12:30:00Z')
const ago = (seconds: number, kind = 'copy', epoch = 2) =>
  snapshotName({ epoch, atMs: NOW_MS - seconds * 1000, version: 1, kind })
const NAMES = {
  unsent: ago(900, 'unsent', 1),
  oldDeploy: ago(700, 'deploy'),
  deploy: ago(500, 'deploy'),
  earlier: ago(400),
  common: ago(170),
  surplus: ago(160),
  minute: ago(130),
  newest: ago(5),
}
const project = {
  homes: [{ node: 'a' }],
  move: null,
  standby: { node: 'b', epochs: [{ number: 2, base: null, isCreated: true }] },
}
const stateDir = t.testdir()

/** Prunes until nothing is left to delete, and returns what each call has deleted. */
async function waves(node: string, pressure: string, sending = []): Promise<string[]> {
  const pool = new ProjectPool(node + pressure, {
    node,
    stateDir,
    log: memoryLog().log,
    pools: { get: () => null },
    now: () => ({ wallMs: NOW_MS }),
  })
  Object.assign(pool, {
    snapshots: snapshotsIn(Object.values(NAMES)),
    space: { pressure },
    sending: new Set(sending),
  })
  pool.sync.setBase('b', { epoch: 2, snapshots: [NAMES.common] })
  const deleted = []
  for (let names = prunableIn(pool, project); names.length > 0; names = prunableIn(pool, project)) {
    deleted.push(
      Object.keys(NAMES)
        .filter((key) => names.includes(NAMES[key]))
        .join(' '),
    )
    pool.snapshots = pool.snapshots.filter(({ name }) => !names.includes(name))
  }
  await pool.sync.delete()
  return deleted
}

t.test('the history goes first, the common snapshot last, and unsent writes never', async (t) => {
  t.same(await waves('a', 'none'), ['surplus'])
  t.same(await waves('a', 'tight'), ['earlier surplus', 'minute', 'oldDeploy'])
  t.same(await waves('a', 'full'), ['oldDeploy deploy earlier common surplus minute newest'])
})

t.test('a standby keeps its copy on a full disk', async (t) => {
  t.same(await waves('b', 'full'), ['oldDeploy deploy earlier common surplus minute'])
})

t.test('a full pool keeps what it is sending', async (t) => {
  t.same(await waves('a', 'full', [{ name: NAMES.newest, parent: NAMES.common }]), [
    'oldDeploy deploy earlier surplus minute',
  ])
})

t.test('confirmed writes leave no pile of snapshots during a move', async (t) => {
  const host = { node: 'b', stateDir, pools: { get: () => null }, now: () => ({ wallMs: NOW_MS }) }
  const pool = new ProjectPool('moving', host)
  pool.snapshots = snapshotsIn([ago(30), ago(19), ago(18), ago(17)])
  const standby = { ...project.standby, writes: 'confirming' }
  const prunable = (step: string) => {
    const moving = { ...project, standby, move: { step, sinceMs: NOW_MS - 20_000, snapshot: ago(19) } }
    return prunableInMove(pool, moving, moving)
  }
  t.same(['preparing', 'copying', 'starting'].map(prunable), [[ago(18)], [], [ago(18)]])
})
