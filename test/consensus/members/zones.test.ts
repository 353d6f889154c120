import t from 'tap'
import { type Candidate, changeForNewVoter, nextVoterChange } from '../../../consensus/members/voters.ts'
import { initialConfiguration } from '../../../consensus/raft/configuration.ts'
import type { ConfigChange } from '../../../consensus/raft/types.ts'

type Traits = Readonly<Record<string, Partial<Candidate>>>

const WELL = { caughtUp: true, gone: false, cordoned: false, settled: true, flaps: 0 }
const SIGNS = { addVoter: '+', remove: '-', addLearner: '~' }

/** The first letter of each id is its zone. */
function group(voters: readonly string[], learners: readonly string[], traits: Traits = {}) {
  const candidates = [...voters, ...learners].map((id) => ({
    id,
    zone: id.charAt(0),
    ...WELL,
    ...traits[id],
  }))
  return [{ ...initialConfiguration([...voters]), learners: [...learners] }, candidates] as const
}

function shown(change: ConfigChange | null): string {
  return change?.steps.map(({ kind, node }) => SIGNS[kind] + node).join(' ') ?? ''
}

function next(voters: string, learners: string, traits: Traits = {}): string {
  return shown(nextVoterChange(...group(voters.split(' '), learners.split(' '), traits), 3, 'a1'))
}

t.test('promotions, replacements, demotions and orders keep the voters spread', async (t) => {
  t.equal(next('a1', 'a2 b1 b2 c1'), '+b1 +c1')
  t.equal(next('a1 b1 c1', 'a2 c2', { c1: { gone: true } }), '-c1 +c2')
  t.equal(next('a1 b1 c1', 'a2', { c1: { gone: true } }), '-c1 +a2')
  t.equal(next('a1 b1 c1', 'a2 b2', { b1: { cordoned: true } }), '~b1 +b2')
  t.equal(next('a1 a2 b1 b2 c1', 'a3'), '~b2 ~a2')
  t.equal(shown(changeForNewVoter(...group(['a1', 'b1', 'c1'], ['b2']), 3, 'a1', 'b2')), '~b1 +b2')
})

t.test('a vote moves to another zone only while everybody is well and known', async (t) => {
  t.equal(next('a1 a2 b1', 'b2 c1'), '~a2 +c1')
  for (const trait of [{ settled: false }, { caughtUp: false }, { zone: null }])
    for (const id of ['b1', 'c1'])
      t.equal(next('a1 a2 b1', 'c1', { [id]: trait }), '', `${id} ${JSON.stringify(trait)}`)
  t.equal(next('a1 a2 b1', 'c1', { c1: { flaps: 1 } }), '')
})

t.test(
  'in every layout of seven hosts the exchanges end, and none makes the loss of a zone fatal',
  async (t) => {
    const fatalZones = (voters: readonly string[]) =>
      [...'abc'].filter((zone) => 2 * voters.filter((id) => id.startsWith(zone)).length >= voters.length)
    const faults: string[] = []
    for (let layout = 0; layout < 3 ** 7; layout++) {
      const ids = [...layout.toString(3).padStart(7, '0')].map((digit, at) => `${'abc'[Number(digit)]}${at}`)
      const [leader = ''] = ids
      for (const size of [3, 4, 5]) {
        let voters = ids.slice(0, size)
        for (let round = 0; round <= size; round++) {
          const learners = ids.filter((id) => !voters.includes(id))
          const change = nextVoterChange(...group(voters, learners), size, leader)
          if (change === null) break
          const after = ids.filter(
            (id) => voters.includes(id) !== change.steps.some(({ node }) => node === id),
          )
          const isWorse = fatalZones(after).some((zone) => !fatalZones(voters).includes(zone))
          if (round === size || isWorse || after.length !== size || !after.includes(leader))
            faults.push(`${voters}: ${shown(change)}`)
          voters = after
        }
        const zones = new Set(ids.map((id) => id.charAt(0)))
        if (size === 3 && zones.size === 3 && fatalZones(voters).length > 0)
          faults.push(`${ids}: ends with ${voters}`)
      }
    }
    t.same(faults, [])
  },
)
