import t from 'tap'
import { outlineOf } from '../../../../agent/features/upgrade/plan.ts'
import type { KnownHost } from '../../../../agent/features/upgrade/troubles.ts'

const RELEASE = { version: '2.0.0', isInstalled: false, steps: '', traefik: 'running' } as const

/** The plan for hosts whose load balancers are in these states. */
function planWith(...states: readonly string[]): ReturnType<typeof outlineOf> {
  const hosts = states.map(
    (lb, at): KnownHost => ({
      id: `id${at}`,
      name: `n${at + 1}`,
      meta: { lb, version: '1.0.0' },
      isAlive: true,
    }),
  )
  return outlineOf({
    survey: { hosts, voters: [], troubles: new Map() },
    answers: new Map(hosts.map((host) => [host, { state: 'checked', release: RELEASE }])),
    leader: null,
    cordoned: [],
    projects: [{ name: 'shop', gaps: [], confirms: { holder: 'n2', standby: 'n3' } }],
  })
}

t.test('only a plan with a floating address says that its open requests break', async (t) => {
  t.match(planWith('floating', 'up').effects.join(), /gives its floating address up/)
  t.notMatch(planWith('up', 'up').effects.join(), /floating/)
})

t.test('the plan says what the restarts of holder and standby do to confirmed writes', async (t) => {
  t.match(planWith('up', 'up', 'up').effects.slice(-3, -1), [
    '"shop" answers no request while the agent of n2 restarts',
    'While the agent of n3 restarts, "shop" acknowledges writes that only n2 has.',
  ])
  t.notMatch(planWith('up', 'up').effects.join(), 'acknowledges', 'the standby takes no part')
})

t.test('the update of a Traefik is forced only where no other host can take its visitors', async (t) => {
  const forced = (...states: readonly string[]): readonly string[] =>
    planWith(...states).steps.flatMap(({ node, isForced }) => (isForced ? node : []))
  t.strictSame(forced('floating', 'floating'), [])
  t.strictSame(forced('floating', 'floating-down'), ['n1'])
  t.strictSame(forced('floating', 'up'), ['n1'])
  t.strictSame(forced('up', 'down'), ['n1'])
})
