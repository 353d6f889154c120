import t from 'tap'
import {
  historyIn,
  misdatedAt,
  type PoolSnapshot,
  type PoolSnapshotKind,
  snapshotAt,
  snapshotBeforeVersion,
  snapshotName,
  snapshotsIn,
} from '../../../../providers/projects/model/snapshots.ts'

function snapshot(seconds: number, kind: PoolSnapshotKind = 'copy', version = 1, epoch = 1): PoolSnapshot {
  const facts = { epoch, atMs: seconds * 1000, version, kind }
  return { name: snapshotName(facts), ...facts }
}

t.test(
  'names are read back in the order of epochs and then of times, and other names are skipped',
  async (t) => {
    const sorted = [
      snapshot(5.125, 'deploy', 12, 9),
      snapshot(60, 'unsent', 1, 9),
      snapshot(1, 'copy', 1, 10),
    ]
    const names = sorted.map(({ name }) => name)
    t.equal(names[0], '9-19700101T000005125Z-v12-deploy')
    t.same(
      snapshotsIn([...names.toReversed(), '', `${names[0]}.part`, '1-19701301T000000000Z-v1-copy']),
      sorted,
    )
  },
)

t.test('a time selects the last snapshot up to it, and never unsent writes', async (t) => {
  const all = [snapshot(10), snapshot(20, 'unsent'), snapshot(30)]
  t.same(
    [9_999, 10_000, 29_999, 30_000].map((atMs) => snapshotAt(all, atMs)),
    [undefined, all[0], all[0], all[2]],
  )
})

t.test('the snapshot before a version is that of its deploy, but not one of a removed project', async (t) => {
  const all = [
    snapshot(1, 'deploy', 7),
    snapshot(2, 'copy', 2),
    snapshot(3, 'deploy', 2),
    snapshot(4, 'deploy', 4),
  ]
  t.same(
    [2, 3, 4, 7].map((version) => snapshotBeforeVersion(all, version, 1000)),
    [all[2], undefined, all[3], undefined],
  )
})

t.test('the history keeps minutes for an hour, hours for a day, and ten deploys', async (t) => {
  const end = 30 * 3600
  let kept: readonly PoolSnapshot[] = Array.from({ length: 12 }, (_, index) =>
    snapshot(index, 'deploy', index),
  )
  for (let seconds = 30; seconds <= end; seconds += 30)
    kept = historyIn([...kept, snapshot(seconds)], seconds * 1000)
  const gapAt = (ago: number): number => end - ago - (snapshotAt(kept, (end - ago) * 1000)?.atMs ?? 0) / 1000
  t.ok(Array.from({ length: 61 }, (_, minutes) => gapAt(minutes * 60)).every((gap) => gap < 60))
  t.ok(Array.from({ length: 25 }, (_, hours) => gapAt(hours * 3600)).every((gap) => gap < 3600))
  t.same(
    kept.flatMap(({ kind, version }) => (kind === 'deploy' ? version : [])),
    [2, 3, 4, 5, 6, 7, 8, 9, 10, 11],
  )
  t.ok(kept.length < 100)
  t.same(
    historyIn([snapshot(1), snapshot(2)], end * 1000),
    [snapshot(2)],
    'an idle project keeps its last one',
  )
})

t.test('no snapshot is known to be of a moment from which on the dates are in the future', async (t) => {
  const HOUR_MS = 3_600_000
  const taken = (...times: (readonly [number, number])[]) =>
    snapshotsIn(
      times.map(([epoch, hour]) => snapshotName({ epoch, atMs: hour * HOUR_MS, version: 1, kind: 'copy' })),
    )
  const doubts = (hour: number, snapshots) => misdatedAt(snapshots, hour * HOUR_MS, 10 * HOUR_MS).length
  const leapt = taken([1, 1], [1, 2], [1, 700], [1, 701])
  t.same([doubts(1, leapt), doubts(9, leapt)], [0, 2])
  t.equal(doubts(9, taken([1, 1], [1, 700], [2, 8])), 0, 'a new epoch has the right time again')
})
