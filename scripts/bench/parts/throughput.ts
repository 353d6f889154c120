import type { Options, Part } from '../options.ts'
import { alternate, figure, medianOf, ratio, table } from '../report/figures.ts'
import { type Api, fill, keyOf, TXN_OPERATIONS } from '../stores/apis.ts'
import { foundSides, gets, puts, type Turn, turn, type Work, withHeader } from '../stores/sides.ts'

const KEYS = 1000
const NEEDS: Part['needs'] = ['etcd', 'wrk', 'h2load']
const USES: Part['uses'] = ['rounds', 'seconds', 'warmUp', 'clients', 'roles']
const HEAD = [
  '',
  'side',
  'per second',
  'slowest – fastest round',
  'p50 ms',
  'p99 ms',
  'CPU µs',
  'leader',
  'a follower',
  'failed',
  'ratio',
]

const RATIO_NAMES = { rate: 'per second', p50Ms: 'p50', cpu: 'CPU' } as const

interface Case extends Work {
  readonly title: string
  /** The figure of which the ratio is shown, for etcd's gateway and for its gRPC. */
  readonly compared: readonly (keyof typeof RATIO_NAMES)[]
  /** Operations in one request, if there are several. */
  readonly operations?: number
}

async function measure(options: Options, cases: readonly Case[]): Promise<readonly string[]> {
  await using stack = new AsyncDisposableStack()
  const sides = await foundSides(stack, options)
  for (const { cluster, api } of sides.slice(0, 2))
    await fill((await cluster.roles()).leader.port, api, 0, KEYS)
  const notes: string[] = []
  const details: (string | number)[][] = []
  let last: Case | undefined
  for (const work of cases) {
    if (work.role !== last?.role || work.calls !== last.calls) {
      // Only our side compiles its code while it runs.
      for (const side of sides)
        await turn(side, { ...work, clients: 16 }, side === sides[0] ? options.warmUp : 1)
    }
    last = work
    const results = await alternate(sides, options.rounds, (side) => turn(side, work, options.seconds))
    const measured = sides.map(({ name }, i) => ({ name, turns: results[i] ?? [] }))
    details.push(...caseRows(work, measured))
    const { operations } = work
    if (operations === undefined) continue
    const rates = measured.map(({ name, turns }) => `${name} ${figure(medianOf(turns, 'rate') * operations)}`)
    notes.push(`Operations per second: ${rates.join('; ')}.`)
  }
  return [table(HEAD, details), ...notes]
}

/** A row for each side. Ours comes first, and the row of a peer ends with our ratio to it. */
export function caseRows(
  { title, compared }: Pick<Case, 'title' | 'compared'>,
  sides: readonly { readonly name: string; readonly turns: readonly Turn[] }[],
): (string | number)[][] {
  const own = sides[0]?.turns ?? []
  return sides.map(({ name, turns }, i) => {
    const key = compared[i - 1]
    const shown = key && `${RATIO_NAMES[key]} ${figure(ratio(medianOf(own, key), medianOf(turns, key)))}`
    return [i === 0 ? title : '', name, ...detail(turns), shown ?? '']
  })
}

function detail(turns: readonly Turn[]): readonly (string | number)[] {
  const rates = turns.map(({ rate }) => rate)
  return [
    medianOf(turns, 'rate'),
    `${figure(Math.min(...rates))} – ${figure(Math.max(...rates))}`,
    ...(['p50Ms', 'p99Ms', 'cpu', 'leaderCpu', 'followerCpu'] as const).map((key) => medianOf(turns, key)),
    turns.reduce((sum, { failed }) => sum + failed, 0),
  ]
}

/** A case for each role and number of clients. One client is compared by its latency, more by their rate. */
function grid(options: Options, prefix: string, calls: Work['calls']): Case[] {
  return options.roles.flatMap((role) =>
    options.clients.map(
      (clients): Case => ({
        title: `${prefix}${role}, ${clients} client${clients === 1 ? '' : 's'}`,
        calls,
        role,
        clients,
        compared: [clients === 1 ? 'p50Ms' : 'rate', 'cpu'],
      }),
    ),
  )
}

/** The case of a client that does not get the fast path, for an unknown header or for other requests on its connection. */
function general(options: Options, prefix: string, calls: Work['calls']): Case[] {
  const only = {
    ...options,
    roles: options.roles.slice(0, 1),
    clients: options.clients.filter((count) => count === 64),
  }
  return grid(only, `general path, ${prefix}`, withHeader(calls, 'X-Other: 1'))
}

/** Durable writes of single keys. */
export const writes: Part = {
  needs: NEEDS,
  uses: USES,
  run: (options) => measure(options, [...grid(options, '', puts()), ...general(options, '', puts())]),
}

/** Linearizable and stale reads of single keys. */
export const reads: Part = {
  needs: NEEDS,
  uses: USES,
  run: (options) =>
    measure(options, [
      ...grid(options, 'linearizable, ', gets(false)),
      ...grid(options, 'stale, ', gets(true)),
      ...general(options, 'linearizable, ', gets(false)),
    ]),
}

/** Transactions that set 64 keys each. */
export const txn: Part = {
  needs: NEEDS,
  uses: ['rounds', 'seconds', 'warmUp'],
  run(options) {
    const keysOf = (n: number) =>
      Array.from({ length: TXN_OPERATIONS }, (_, i) => keyOf((n * TXN_OPERATIONS + i) % KEYS))
    const calls = (api: Api) => Array.from({ length: 125 }, (_, n) => api.txn(keysOf(n)))
    return measure(options, [
      {
        title: '64 sets in a request, leader, 16 clients',
        calls,
        role: 'leader',
        clients: 16,
        compared: ['rate', 'rate'],
        operations: TXN_OPERATIONS,
      },
    ])
  },
}
