import type { StandbyMutant } from './mutants.ts'

const HELD = '../confirmation/held-writes.ts'
const RULES = '../confirmation/rules.ts'
const POOLED = '../model/pooled.ts'

/** A bug in each transition of `--confirm-writes`, and in the standby's fence. */
export const CONFIRMING_MUTANTS: readonly StandbyMutant[] = [
  {
    sentence: 'a starting agent passes answers before it has read the record',
    file: HELD,
    from: "#treatment: Treatment = 'wait'",
    to: "#treatment: Treatment = 'pass'",
    seed: 3_000_000,
  },
  {
    sentence: 'a stalled holder passes answers',
    file: HELD,
    from: "    if (this.#treatment !== 'wait') {",
    to: "    if (this.#index >= 0 && this.state === 'stalled') end(true)\n    if (this.#treatment !== 'wait') {",
    seed: 3_000_000,
  },
  {
    sentence: 'a stall ends with any cycle, also one that has begun before the answer',
    file: HELD,
    from: 'epoch === epochOf(project)) this.#end(wait, true)',
    to: 'epoch === epochOf(project)) for (const each of this.#waits) this.#end(each, true)',
    seed: 3_000_000,
  },
  {
    sentence: 'answers pass before alone is committed',
    file: HELD,
    from: '    return writes === null ?',
    to: "    if (writes === 'alone') this.#treatment = 'pass'\n    return writes === null ?",
    seed: 3_000_001,
  },
  {
    sentence: 'a stall never leads to alone while the standby seems well',
    file: HELD,
    from: 'nowMs - this.#waitingSinceMs >= WAIT_MS_MAX',
    to: 'false',
    seed: 3_000_000,
  },
  {
    sentence: 'an idle holder does not record the loss of its standby',
    file: HELD,
    from: 'Math.min(this.#doubtfulSinceMs, this.#waitingSinceMs)',
    to: 'this.#waitingSinceMs',
    seed: 3_000_001,
  },
  {
    sentence: 'a sick holder goes alone, and so keeps the project',
    file: HELD,
    from: 'needsTakeover(project, cluster) ?',
    to: 'false ?',
    seed: 3_000_002,
  },
  {
    sentence: 'alone is written during a takeover',
    file: HELD,
    from: ' || isBeingTakenOver(project)',
    to: '',
    seed: 3_000_002,
  },
  {
    sentence: 'alone is followed by confirming at once',
    file: HELD,
    from: "writes === 'alone' ? 'catching-up' : 'confirming'",
    to: "'confirming'",
    seed: 3_000_000,
  },
  {
    sentence: 'alone ends while containers without the gate run',
    file: HELD,
    from: ' || !isGated(project, cluster)',
    to: '',
    seed: 3_000_000,
  },
  {
    sentence: 'answers pass in catching-up',
    file: RULES,
    from: "writes === 'alone' ? 'pass'",
    to: "writes !== 'confirming' ? 'pass'",
    seed: 3_000_000,
  },
  {
    sentence: 'catching-up ends without a cycle of its own',
    file: HELD,
    from: 'if (index !== this.#index) this.#forgetTrial()',
    to: "if (this.#trial !== 'passed' || project?.standby?.writes !== 'catching-up') this.#forgetTrial()",
    seed: 3_000_000,
  },
  {
    sentence: 'catching-up never goes back to alone',
    file: HELD,
    from: "writes !== 'alone' && isLost",
    to: "writes === 'confirming' && isLost",
    seed: 3_000_000,
  },
  {
    sentence: 'a former holder passes answers',
    file: RULES,
    from: "return 'refused'",
    to: "return 'pass'",
    seed: 3_000_000,
  },
  {
    sentence: 'confirming outlasts a change of the standby',
    file: POOLED,
    from: 'standby.node !== project.standby.node ||',
    to: '',
    seed: 3_000_003,
  },
  {
    sentence: 'a takeover begins in alone',
    file: 'standby/takeover.ts',
    from: 'if (!allowsTakeover(project)) return project',
    to: '',
    seed: 3_000_001,
  },
  {
    sentence: 'the standby acknowledges snapshots after the one that it has offered',
    // The real fence needs pools and sockets, so this bug goes into its model.
    file: '../../../test/providers/projects/schedule/standby/model-keeper.ts',
    from: '!isBeingTakenOver(host.project ?? project)',
    to: 'true',
    seed: 3_000_000,
  },
]
