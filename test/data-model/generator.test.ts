import t from 'tap'
import { SEEDS_TOGETHER, sequenceOf } from './generator.ts'
import { HOST_OPERATIONS, PROJECT_OPERATIONS } from './operations/all.ts'
import { isHostStep, requireKnown } from './run.ts'
import { formatSequence, parseSequence, type Step } from './sequence.ts'
import { shrink } from './shrink.ts'

t.test('a seed gives one sequence, which can be printed and replayed', async (t) => {
  const steps = sequenceOf(7, 60)
  t.same(sequenceOf(7, 60), steps)
  t.notSame(sequenceOf(8, 60), steps)
  t.same(sequenceOf(7, 20), steps.slice(0, -40))
  t.same(parseSequence(formatSequence(steps)), steps)
  t.throws(() => requireKnown(parseSequence('deploy a; explode a')), /"explode" is no operation/)
})

t.test('seeds that are played together agree on what happens to the hosts', async (t) => {
  const onHosts = (seed: number): Step[] => sequenceOf(seed, 60).filter(isHostStep)
  t.same(onHosts(SEEDS_TOGETHER), onHosts(1))
  t.notSame(onHosts(SEEDS_TOGETHER + 1), onHosts(1))
})

t.test('every operation that has a weight is drawn', async (t) => {
  const drawn = Array.from({ length: 100 }, (_, at) => sequenceOf(3 * at + 1, 60, 2 + (at % 2))).flat()
  const onHosts = Object.keys(HOST_OPERATIONS).filter((name) => HOST_OPERATIONS[name].weight > 0)
  const onProjects = Object.keys(PROJECT_OPERATIONS).filter((name) => PROJECT_OPERATIONS[name].weight)
  const all = ['new', 'route', ...onProjects, ...onHosts]
  t.same([...new Set(drawn.map(([name]) => name))].sort(), all.sort())
})

t.test('only every other group of seeds has routes and logins', async (t) => {
  const hasLogins = (seed: number): boolean =>
    sequenceOf(seed, 200).some(([name]) =>
      ['route', 'lock', 'password', 'unlock', 'undo', 'old-copy'].includes(name),
    )
  t.same([1, 10, 11, 20, 21, 101, 111].map(hasLogins), [false, false, true, true, false, false, true])
})

t.test('a cluster of two gets only the hosts and operations that it has', async (t) => {
  const steps = sequenceOf(1, 1000, 2).filter(isHostStep)
  t.same(
    steps.filter(([name, host]) => host === 'n3' || HOST_OPERATIONS[name].clusterSize === 3),
    [],
  )
  t.ok(steps.some(([name]) => name === 'lose'))
})

t.test('shrinking leaves only the steps that a failure needs', async (t) => {
  const needed = parseSequence('new a n1; deploy a; stop a; prune n1 volumes; start a')
  const failing = parseSequence(`new a n1; new b n2; deploy a; deploy b; cut n2 wait; backup a files; move b 1
    stop a; revise b; drain n3; ask a status; prune n1 volumes; job a; start a`)
  const fails = (steps: readonly Step[]): boolean =>
    needed.every((step) => steps.some((each) => each.join() === step.join()))
  const trial = async (candidates: readonly (readonly Step[])[]) => {
    const onHosts = new Set(candidates.map((steps) => formatSequence(steps.filter(isHostStep))))
    if (onHosts.size > 1 || candidates.length > 3) throw new Error('these cannot share a cluster')
    return candidates.map((steps) => (fails(steps) ? steps : null))
  }
  t.same(await shrink(failing, trial, { together: 3, isHostStep, isTimeUp: () => false }), needed)
  t.same(await shrink(failing, trial, { together: 3, isHostStep, isTimeUp: () => true }), failing)
})
