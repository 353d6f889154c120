import type { Mutant } from './mutant.ts'

function bug(name: string, sentence: string, seeds: number, edit: Mutant['edits'][number]): Mutant {
  return { name, catalogue: '', sentence, edits: [edit], foundBy: { seeds, hosts: true } }
}

/** Bugs of takeovers and shutdowns. */
export const hostMutants: readonly Mutant[] = [
  bug('leads-before-asking', 'one of two hosts leads at its boot before it has asked the other', 60, {
    file: 'consensus/replica/driver.ts',
    from: ' && mayLead()',
    to: '',
  }),
  bug('takeover-of-the-living', 'a host takes over although the other one answers', 30, {
    file: 'consensus/pair/pair.ts',
    from: 'if (signs !== this.#signsOfLife)',
    to: 'if (false)',
  }),
  bug('takeover-untold', 'a host that is taking over tells the other that its log is current', 100, {
    file: 'consensus/engines/engine-host.ts',
    from: 'if (this.#move !== null) await this.#move',
    to: '',
  }),
  bug('rounds-tie', 'two hosts that take over from each other choose the same round', 200, {
    file: 'consensus/pair/rounds.ts',
    from: 'taker < other ? 1 : 0',
    to: '1',
  }),
  bug('indexes-reused', 'a takeover goes on with the next index', 30, {
    file: 'consensus/pair/rounds.ts',
    from: 'index: round * INDEXES_PER_ROUND',
    to: 'index: end.index + 1',
  }),
  bug('nothing-set-aside', 'the old host gives up its log without saving it', 60, {
    file: 'consensus/pair/rewrite.ts',
    from: 'await setAside(',
    to: 'void (',
  }),
  bug('return-forgotten', 'a host that restarts while it rejoins takes its old state for current', 200, {
    file: 'consensus/pair/pair.ts',
    from: 'isOutdated || ',
    to: '',
  }),
  bug('shutdown-keeps-leadership', 'a leader shuts down without handing over', 300, {
    file: 'consensus/node.ts',
    from: 'this.#replica.orders.transfer()',
    to: '',
  }),
  bug('shutdown-waits-for-ever', 'a leader waits for a successor that is shutting down too', 60, {
    file: 'consensus/node.ts',
    from: 'const HANDOVER_MS = 2000',
    to: 'const HANDOVER_MS = 2e9',
  }),
]
