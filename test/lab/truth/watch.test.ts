import { setImmediate as turn } from 'node:timers/promises'
import t from 'tap'
import { playScenes } from '../scenes.ts'
import { HostStatements } from './statements.ts'
import { TruthWatch } from './watch.ts'

const DOWN = { kind: 'project', name: 'shop', state: 'down', cause: 'n2 is away' }

/** A lab in which n2 is off, and n1 gives these answers. `visit` sends two requests a second. */
function labWith(outages: readonly object[] | undefined, state: string | null, address = '10.0.0.50') {
  const hosts = [1, 2].map((n) => ({ name: `n${n}`, address: `10.0.0.${n}`, isOn: n === 1, isPlugged: true }))
  const asked: string[] = []
  const api = async (_host: unknown, path: string) => {
    asked.push(path)
    if (path === 'services') return [{ name: 'web' }]
    return {
      findings: [],
      outages,
      projects: state === null ? [] : [{ name: 'shop', state, text: '' }],
      urls: ['http://shop.test/'],
    }
  }
  let now = 0
  const truth = new TruthWatch(new HostStatements(hosts, api), () => now)
  const visit = async (...periods: readonly (readonly [seconds: number, failure?: string | null])[]) => {
    for (const [seconds, failure] of periods)
      for (const end = now + seconds * 1000; now < end; now += 500) {
        if (failure !== undefined) truth.see({ site: 'shop.test', address, at: now, endedAt: now, failure })
        await turn()
      }
  }
  return { truth, visit, asked }
}

async function afterOutage(...answers: Parameters<typeof labWith>) {
  const { truth, visit } = labWith(...answers)
  await visit([1, null], [12, '503'])
  return truth.take()
}

t.test('each untrue answer is a violation with its evidence', async (t) => {
  t.same(await afterOutage([DOWN], 'down'), { judged: 2, violations: [] })
  t.match(await afterOutage([], 'down'), {
    violations: [/failed for 5.0 s .*503.* n1 said: status: all well/],
  })
  t.match(await afterOutage([DOWN], 'running'), { violations: [/projects: shop running/] })
  t.match(await afterOutage([{ ...DOWN, name: 'blog' }], 'down'), { violations: [/said: blog is down/] })
})

t.test('without a project, a service that was gone before does not explain the outage', async (t) => {
  const naming = (name: string) => afterOutage([{ ...DOWN, kind: 'service', name }], null)
  t.same(await naming('web'), { judged: 2, violations: [] })
  t.match(await naming('demo'), { violations: [/said: demo is down/] })
})

t.test('what a host cannot know is not judged', async (t) => {
  t.match(await afterOutage(undefined, 'running'), { judged: 0 }, 'an earlier release')
  t.match(await afterOutage([], 'running', '10.0.0.2'), { judged: 0 }, 'a visitor of a dead host')
  t.match(await afterOutage([], 'running', '10.0.0.1'), { judged: 2 }, 'but one of a living host is')
})

t.test('only an outage that lasts is asked about, and only one that goes on is judged', async (t) => {
  const { truth, visit, asked } = labWith([], 'running')
  await visit([9, '404'], [9, null], [4, '503'], [1, null], [4, '503'], [9], [4, '503'], [1, null])
  t.same(asked, ['projects', 'projects/shop?reported=true', 'services'])
  await visit([5.5, '503'], [1, null], [3, '503'])
  t.ok(asked.includes('findings?probe'))
  t.same(truth.take(), { judged: 0, violations: [] })
})

t.test('a violation fails its scene at the end, and the next scene is played', async (t) => {
  const lab = labWith([], 'running')
  const told: string[] = []
  const scenes = [
    { what: 'first', play: () => lab.visit([1, null], [7, '503']) },
    { what: 'second', play: () => lab.visit([1, null]) },
  ]
  const outcomes = await playScenes({ lab }, scenes, { isShort: false, tell: (line) => told.push(line) })
  t.match(
    outcomes.map(({ error }) => error ?? 'holds'),
    [/^UNTRUE/, 'holds'],
  )
  t.match(told, [/judged during outages: 1/, /^first: UNTRUE/, 'second: holds'])
})
