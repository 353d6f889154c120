import t from 'tap'
import type { ProjectDetail } from '../../../agent/features/projects/api/answers.ts'
import { safety } from '../../safety.ts'
import { until } from '../../until.ts'
import { NODES, OldSite, PATIENCE } from './stored/projects/site.ts'
import { KEYS } from './stored/projects/store.ts'
import { deployOf, HOSTS, inside, SLEEPER, storeProjects } from './stored/projects/story.ts'

const TIMEOUT_MS = 400_000

/** Lets a commit move, restore and pool projects, upgrades both agents in place, and goes on with those projects. */
export function upgradeProjectsOf(commit: string): void {
  t.setTimeout(2 * TIMEOUT_MS)
  t.test(`what ${commit} has moved, restored or pooled runs on`, { timeout: TIMEOUT_MS }, async (t) => {
    const site = await OldSite.start(t, commit)
    const stateOf = async (name: string, node: string) => {
      const { homes, standby } = (await site.records())[`${KEYS.projects}${name}`]
      const ids = await site.docker(node, 'ps', '--quiet', `--filter=label=constellation.project=${name}`)
      const [{ Id, State, Mounts }] = JSON.parse(await site.docker(node, 'inspect', ...ids.split('\n')))
      return {
        process: `${Id} ${State.StartedAt}`,
        data: {
          ...{ homes, pool: standby?.pool, epochs: standby?.epochs.map(({ number }) => number) },
          mounts: Mounts.map(({ Source }) => Source).sort(),
          lines: await inside(site, node, name, 'busybox cat /db/log /files/log'),
        },
      }
    }
    const states = () => Promise.all(Object.entries(HOSTS).map(([name, node]) => stateOf(name, node)))
    const detail = (name: string) => site.cluster.agent('n1').json<ProjectDetail>(`/api/v1/projects/${name}`)

    await storeProjects(site)
    const before = await states()
    for (const { data } of before) t.equal(data.lines, 'before\nafter\nbefore\nafter')
    await site.upgrade()
    // The reports of the old agents may still say that the copies run. Those of a new project show that both runners are at work.
    await site.run(`${deployOf(site, 'new', { app: SLEEPER })} --on ${NODES}`)
    for (const name of Object.keys(HOSTS))
      await until(async () => (await detail(name)).summary.state === 'running', {
        ...PATIENCE,
        why: () => detail(name),
      })
    t.strictSame(await states(), before, safety('the same processes run on the same places'))

    const forAll = (verb: string) =>
      Promise.all(Object.keys(HOSTS).map((name) => site.run(`projects ${verb} ${name}`)))
    await forAll('stop')
    for (const node of NODES) await site.docker(node, 'system', 'prune', '--force', '--volumes')
    await forAll('start')
    t.strictSame(
      (await states()).map(({ data }) => data),
      before.map(({ data }) => data),
      safety('new containers get the same places, and a prune has taken none'),
    )

    await site.run('projects move pooled n2 --yes')
    t.equal((await stateOf('pooled', 'n2')).data.lines, before[0].data.lines, 'the pool changes its holder')
    await site.run('projects restore restored --yes')
    t.equal((await stateOf('restored', 'n1')).data.lines, 'before\nbefore', 'the old backup is restored')
  })
}
