import { setImmediate as turn } from 'node:timers/promises'
import t from 'tap'
import {
  historyIn,
  snapshotBeforeVersion,
  snapshotName,
  snapshotsIn,
} from '../../../../providers/projects/model/snapshots.ts'
import { DeploySnapshot } from '../../../../providers/projects/runner/update/deploy-snapshot.ts'

const { signal } = new AbortController()

t.test('the snapshot comes once, after all concurrent stops and before any start', async (t) => {
  const steps: string[] = []
  const snapshot = new DeploySnapshot(() => turn().then(() => void steps.push('snapshot')))
  const replace = (name: string, stopped: Promise<unknown>) =>
    snapshot
      .after(() => stopped.then(() => void steps.push(`stop ${name}`)), signal)
      .then(() => steps.push(`start ${name}`))
  const slow = Promise.withResolvers<void>()
  const failed = t.rejects(replace('broken', Promise.reject(new Error('no image'))), /no image/)
  const both = [replace('web', Promise.resolve()), replace('db', slow.promise)]
  await turn()
  t.same(steps, ['stop web'])
  slow.resolve()
  await Promise.all([...both, failed])
  await replace('worker', Promise.resolve())
  t.same(steps.slice(0, 3), ['stop web', 'stop db', 'snapshot'])
  t.same(steps.slice(3).sort(), ['start db', 'start web', 'start worker', 'stop worker'])
})

t.test('a rollback takes the later snapshot of a deploy, and the history keeps ten deploys', async (t) => {
  const nameOf = (version: number, second: number, epoch = 1): string =>
    snapshotName({ epoch, atMs: version * 100_000 + second * 1000, version, kind: 'deploy' })
  const versions = Array.from({ length: 12 }, (_, index) => index + 1)
  const all = snapshotsIn(versions.flatMap((version) => [nameOf(version, 1), nameOf(version, 2)]))
  t.equal(snapshotBeforeVersion([...all, ...snapshotsIn([nameOf(5, 3, 2)])], 5, 0)?.name, nameOf(5, 2))
  t.same(
    historyIn(all, 1e12).map(({ name }) => name),
    versions.slice(2).map((version) => nameOf(version, 2)),
  )
})
