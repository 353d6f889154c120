import t from 'tap'
import type { PoolSnapshotList } from '../../../agent/features/projects/contract/standby.ts'
import { matchCommand } from '../../../agent/ui/page/data/command-pattern.ts'
import { ProcedureRun } from '../../../agent/ui/page/data/procedure.ts'
import { ageScale, lastingSnapshots } from '../../../agent/ui/page/data/restore-points.ts'
import { type PoolSnapshotKind, snapshotName } from '../../../providers/projects/model/snapshots.ts'
import { TABLES } from '../tables.ts'

const DAY_MS = 86_400_000

t.test('a command matches a pattern only if the pattern has all its words', async (t) => {
  const match = (line: string) => matchCommand('move NAME [--from=NODE] [--empty]', line.split(' '))
  t.same(match('move shop/db --empty --from n1'), { NAME: 'shop/db', '--empty': '', '--from': 'n1' })
  t.same(match('move shop'), { NAME: 'shop' })
  for (const line of [
    'move',
    'move --empty',
    'move shop n2',
    'move shop --rejoin',
    'move shop --from',
    'stop shop',
  ])
    t.equal(match(line), null, line)
})

t.test('the commands of a code are those that its remedy names', async (t) => {
  for (const [code, { commands = [], remedy }] of TABLES.codes)
    for (const command of commands) t.match(remedy, `constellation ${command.replace(' NODE', '')}`, code)
})

t.test('whoever leaves a dialog has not agreed, also to a question that comes later', async (t) => {
  for (const leavesFirst of [true, false]) {
    const [preview, asked] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const run = new ProcedureRun(async (user) => {
      await preview.promise
      asked.resolve()
      await user.confirm('shop', ['It loses writes.'])
      return { result: 'done', lines: ['Done'] }
    })
    if (leavesFirst) run.leave()
    preview.resolve()
    await asked.promise
    run.leave()
    t.equal(await run.ended, null)
  }
})

t.test('the time line offers no snapshot that the history is about to drop', async (t) => {
  const at = (time: string) => Date.parse(`2027-01-01T12:${time}Z`)
  const snapshot = (time: string, kind: PoolSnapshotKind = 'copy') =>
    snapshotName({ epoch: 1, atMs: at(time), version: 1, kind })
  const offered = (ids: string[], now: string) =>
    lastingSnapshots({ snapshots: ids.map((id) => ({ id })) } as PoolSnapshotList, at(now)).snapshots.map(
      ({ id }) => id,
    )
  const lasting = [
    snapshot('00:59'),
    snapshot('01:05', 'deploy'),
    snapshot('01:58'),
    snapshot('02:01', 'unsent'),
  ]
  const all = [snapshot('00:58'), ...lasting, snapshot('02:10'), snapshot('02:11')]
  t.same(offered(all, '02:12'), lasting)
  t.same(
    offered(all, '03:00'),
    [...lasting, snapshot('02:11')],
    'the last of a minute comes when that is over',
  )
})

t.test('the time line runs from the oldest point to now, and its labels keep apart', async (t) => {
  const { place, ticks } = ageScale(400 * DAY_MS)
  t.same([place(400 * DAY_MS), place(0), place(-DAY_MS)], [0, 1, 1], 'a wrong clock stays on the line')
  const places = ticks.map(([at]) => at).sort()
  t.ok(places.length > 3 && places.every((at, i) => at - (places[i - 1] ?? -1) >= 1 / 6))
})
