/* Draws the sequence of a seed. */

import { seededRandom } from '../seeded-random.ts'
import { HOST_NAMES } from './cluster.ts'
import type { Dice, ProjectOperation, Sketch } from './operation.ts'
import { HOST_OPERATIONS, PROJECT_OPERATIONS } from './operations/all.ts'
import { drawShare, EDITS } from './operations/edits.ts'
import { OLD_COPY } from './operations/logins.ts'
import type { Step } from './sequence.ts'

/** So many seeds share real hosts. */
export const SEEDS_TOGETHER = 10
/** Each tenth step is an operation on a host. */
const HOST_STEP_EVERY = 10
/** The share of the operations that a seed has. */
const ENABLED = 0.65

/**
 * The steps that write the first Compose files, and `count` further ones. A smaller count gives a part of the same sequence.
 * @param together so many neighbouring seeds have the same operations on hosts, and can be played side by side
 */
export function sequenceOf(seed: number, count: number, size = 3, together = SEEDS_TOGETHER): Step[] {
  const hosts = HOST_NAMES.slice(0, size)
  const dice = diceOf(seed)
  const group = Math.ceil(seed / together)
  const hostDice = diceOf(-group)
  // Logins need a Traefik on each host and take steps from the data, so only every other group of seeds has them.
  const hasLogins = group % 2 === 0
  const enabled = Object.entries(PROJECT_OPERATIONS).filter(
    ([, { weight, isBasic }]) => weight && (isBasic || dice.chance(ENABLED)),
  )
  const sketches = (dice.chance(0.15) ? ['a', 'b', 'c'] : ['a', 'b']).map(newSketch)
  const othersOf = (sketch: Sketch): Sketch[] => sketches.filter((other) => other !== sketch)
  const steps: Step[] = []
  const home = dice.pick(hosts)
  for (const sketch of sketches) {
    const shares = sketch.letter !== 'a' && dice.chance(0.5)
    steps.push(['new', sketch.letter, shares || sketch.letter === 'a' ? home : dice.pick(hosts)])
    for (let mounts = dice.pick(sketch.letter === 'a' ? [3, 4, 5] : [1, 1, 2]); mounts > 0; mounts--)
      steps.push(['add', sketch.letter, ...EDITS.add.draw(sketch, dice)])
    if (shares) steps.push(['share', sketch.letter, ...drawShare(sketch, dice, othersOf(sketch))])
    if (!hasLogins) continue
    sketch.route = dice.pick(['labels', 'domain'])
    steps.push(['route', sketch.letter, sketch.route])
  }
  let sketch = sketches[0] as Sketch
  for (let at = 1; at <= count; at++) {
    if (at % HOST_STEP_EVERY === 0) {
      const [name, operation] = weighted(
        hostDice,
        Object.entries(HOST_OPERATIONS).filter(
          ([name, { clusterSize = size }]) => clusterSize === size && (hasLogins || !(name in OLD_COPY)),
        ),
        ([, { weight }]) => weight,
      )
      steps.push([name, hostDice.pick(hosts), ...(operation.draw?.(hostDice) ?? [])])
      continue
    }
    // Faults need several steps on one project, so the user stays with it for a while, and mostly with the first.
    if (at <= sketches.length + 1) sketch = sketches[(at - 1) % sketches.length] as Sketch
    else if (dice.chance(sketch.letter === 'a' ? 0.1 : 0.5)) sketch = dice.pick(othersOf(sketch))
    const weightOf = ([, operation]: [string, ProjectOperation]): number => operation.weight?.(sketch) ?? 0
    const first = enabled.filter(([name]) => ['deploy', 'standby', 'up'].includes(name))
    const [name, operation] = weighted(dice, at <= sketches.length ? first : enabled, weightOf)
    steps.push([name, sketch.letter, ...(operation.draw?.(sketch, dice, othersOf(sketch)) ?? [])])
  }
  return steps
}

interface FullDice extends Dice {
  fraction(): number
}

function diceOf(seed: number): FullDice {
  // Neighbouring seeds would otherwise begin with similar numbers.
  const fraction = seededRandom(Math.imul(seed, 0x9e3779b1))
  return {
    fraction,
    chance: (probability) => fraction() < probability,
    pick(choices) {
      const choice = choices[Math.floor(fraction() * choices.length)]
      if (choice === undefined) throw new Error('there is nothing to choose from')
      return choice
    },
  }
}

function weighted<T>(dice: FullDice, choices: readonly T[], weightOf: (choice: T) => number): T {
  let rest = dice.fraction() * choices.reduce((sum, choice) => sum + weightOf(choice), 0)
  for (const choice of choices) {
    rest -= weightOf(choice)
    if (rest < 0) return choice
  }
  throw new Error('no operation has a weight')
}

function newSketch(letter: string): Sketch {
  const flags = { isDeployed: false, isStopped: false, isEdited: false, hasStandby: false }
  return { letter, ...flags, backups: 0, versions: 0, mounts: new Map() }
}
