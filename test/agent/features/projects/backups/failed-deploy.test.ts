import { pino } from 'pino'
import t, { type Test } from 'tap'
import { backupTasksOf } from '../../../../../providers/projects/backups/tasks.ts'
import { Scheduler } from '../../../../../providers/projects/scheduler.ts'
import { safety } from '../../../../safety.ts'
import { requestOf, WITH_DB } from '../api/server.ts'
import { declaredSite, fileWith, RIGHT } from './declared-site.ts'

const NEXT = WITH_DB.replace('services:\n', 'services:\n  more: { image: "nginx:1" }\n')

/** Returns a site on which version 2 has begun to roll out with other backup settings. */
async function deploying(t: Test, settings: string) {
  const site = await declaredSite(t)
  const { store, context, consensus, policy } = site
  await site.deploy(fileWith('backup: { to: n3, keep: 30d }'), RIGHT)
  const [before, running] = [policy(), site.record()]
  const begin = async (compose: string): Promise<void> => {
    const answer = await site.put({ ...requestOf(compose), ...RIGHT, acceptLosses: true })
    if (answer.statusCode !== 200) throw new Error(answer.body)
    await store.refresh({})
  }
  await begin(fileWith(settings, NEXT))
  const scheduler = new Scheduler({
    ...{ store, client: consensus, log: pino({ level: 'silent' }), now: () => 0, cpuOf: () => new Map() },
    lease: { holds: () => true, guard: { verb: 'check-not-exists', key: 'nothing' } },
    // The test ends the rollout itself.
    clusterOf: () => ({ ...context.clusterOf(), projects: [] }),
    refresh: () => store.refresh({}),
  })
  const after = async (record: object) => {
    await site.change(record)
    await scheduler.round(new AbortController().signal)
    await store.refresh({})
    return policy()
  }
  return { ...site, before, begin, after, failed: { ...running, rollout: null, probation: undefined } }
}

t.test('a failed deploy takes its backup settings back, also from the probation', async (t) => {
  const { before, after, failed, context } = await deploying(
    t,
    'backup: { to: n3, keep: 2d, exclude: ["*.db"] }',
  )
  t.same((await after({})).excludes, ['*.db'])
  const pending = await after({ current: 2, rollout: null, probation: { from: 1, to: 2 } })
  const [{ keep }] = backupTasksOf(pending, { running: null, tasks: {} }, context.clusterOf())
  t.same(keep, before.targets[0].keep, safety('no backup is removed by a retention that may not stay'))
  t.same(await after(failed), before, safety('the settings are those of the version that runs'))
})

t.test('deleted backups return, and an added target becomes a former one', async (t) => {
  const deleted = await deploying(t, '')
  t.same([deleted.policy().targets, await deleted.after(deleted.failed)], [[], deleted.before])
  const { before, after, failed } = await deploying(t, 'backup: { to: n2 }')
  t.match(await after(failed), { targets: before.targets, formerTargets: [{ address: 'n2' }] })
})

t.test('the settings stay after a success, and after a change by the user', async (t) => {
  const done = await deploying(t, 'backup: { to: n3, keep: 2d }')
  const kept = await done.after({ current: 2, rollout: null })
  t.same([kept.targets[0].keep, kept.fallback], [{ daily: 2 }, undefined])
  const { write, store, policy, after, failed } = await deploying(t, 'backup: { to: n3, keep: 2d }')
  await write(`${store.prefixes.backups}shop`, { ...policy(), excludes: ['*.log'] })
  t.same((await after(failed)).excludes, ['*.log'])
})

t.test('a deploy that supersedes another goes back to what was before both', async (t) => {
  const { before, begin, after, failed } = await deploying(t, 'backup: { to: n3, keep: 2d }')
  await begin(fileWith('backup: { to: n3, keep: 3d }', NEXT.replace('more:', 'other:')))
  t.same(await after(failed), before)
})
