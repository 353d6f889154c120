/* One bug for each term of the inequality in ADR 105, and for each limit of the guard's own renewals. */

import type { Bug } from './bug.ts'

const SCENES = 'scenes/standby/all.test.ts'
const RENEWALS = 'providers/guard/renewals.ts'
const RELAY = 'agent/features/docker/guard/renewal-relay.ts'
const TIMING = 'providers/guard/timing.ts'
const CUT_OFF = 'a guard that is cut off ends the project in time, with answers that take'
const LATE = /it ends 8.5 s after/
const TWICE = /the project runs twice/

export const BUGS: readonly Bug[] = [
  {
    sentence: 'the guard counts from the answer to its renewal',
    edits: [
      {
        file: RENEWALS,
        from: 'Math.max(sentAtMs, this.#sentAtMs.get(lease) ?? 0)',
        to: 'sentAtMs + performance.now() - began',
      },
      { file: RENEWALS, from: 'if (peer === undefined) return', to: 'const began = performance.now()' },
    ],
    scene: [SCENES, `${CUT_OFF} 1400`],
    says: LATE,
  },
  {
    sentence: 'a renewal of the guard earns more time than one of the agent',
    edits: [
      {
        file: RENEWALS,
        from: 'stopAtMs: sentAtMs + stopMs, killAtMs: sentAtMs + killMs',
        to: 'stopAtMs: sentAtMs + 2 * stopMs, killAtMs: sentAtMs + 2 * killMs',
      },
    ],
    scene: [SCENES, `${CUT_OFF} 0`],
    says: TWICE,
  },
  {
    sentence: 'the guard looks at its deadlines too seldom',
    edits: [{ file: 'providers/guard/enforcer.ts', from: 'TICK_MS = 250', to: 'TICK_MS = 1900' }],
    scene: [SCENES, 'a guard '],
    says: LATE,
  },
  {
    sentence: "the guard's clock runs slow",
    edits: [{ file: 'providers/guard/program.ts', from: "'latin1')) * 1000)", to: "'latin1')) * 800)" }],
    scene: [SCENES, `${CUT_OFF} 0`],
    says: LATE,
  },
  {
    sentence: 'the renewal for a guard restarts only a part of the TTL',
    edits: [{ file: RELAY, from: '{ signal, relayed: true }', to: '{ signal, relayed: true, forMs: 2500 }' }],
    scene: [SCENES, `${CUT_OFF} 0`],
    says: TWICE,
  },
  {
    sentence: 'the lease of a project has no lock delay',
    edits: [
      { file: TIMING, from: 'lockDelayMs: 3_500', to: 'lockDelayMs: 1' },
      // The container then lives until the kill, as one does that ignores its stop signal.
      { file: 'providers/guard/program.ts', from: 'graceSeconds) => void (', to: '_) => void (false && ' },
      { file: TIMING, from: 'killMs: 9_000', to: 'killMs: 11_500' },
    ],
    scene: [SCENES, `${CUT_OFF} 0`],
    says: TWICE,
  },
  {
    sentence: 'an agent answers a guard without a quorum',
    edits: [
      {
        file: RELAY,
        from: 'if ((await client.renewSession(id, { signal, relayed: true })) === null) return []',
        to: 'client.renewSession(id).catch(() => {})',
      },
      { file: RELAY, from: "read('consistent'", to: "read('stale'" },
    ],
    scene: [SCENES, 'a guard earns no time without a quorum'],
    says: LATE,
  },
  {
    sentence: 'a guard takes any answer for a proof of all its leases',
    edits: [
      {
        file: 'providers/guard/renewal-wire.ts',
        from: 'leases.filter((lease) => proofs.has(',
        to: 'leases.filter((lease) => lease || proofs.has(',
      },
    ],
    scene: [SCENES, 'a guard earns no time for a host'],
    says: TWICE,
  },
  {
    sentence: 'the guard renews for ever',
    edits: [{ file: RENEWALS, from: ' && silentMs <= order.untilMs', to: '' }],
    scene: [SCENES, 'the standby takes over by itself from an agent'],
    says: /it runs on n3/,
  },
  {
    sentence: 'an agent that has stood still stops what its guard has kept',
    edits: [
      { file: 'agent/features/docker/guard/project-fence.ts', from: 'guard.deadlines.catchUp()', to: '' },
    ],
    scene: [SCENES, 'an agent that is dead or stands still'],
    says: /it runs on after a frozen agent/,
  },
]
