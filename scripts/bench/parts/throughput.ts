import type { Options, Part } from '../options.ts'
import {
  type Aim,
  alternate,
  type Comparison,
  comparisons,
  figure,
  LOWER,
  medianOf,
  table,
} from '../report/figures.ts'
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
]

/** Our median of a figure, and that of etcd through one interface. */
type Pair = (key: keyof Turn, through: 'gateway' | 'gRPC') => readonly [number, number]

interface Case extends Work {
  readonly title: string
  compare(pair: Pair): readonly Comparison[]
}

async function measure(options: Options, cases: readonly Case[]): Promise<readonly string[]> {
  await using stack = new AsyncDisposableStack()
  const sides = await foundSides(stack, options)
  for (const { cluster, api } of sides.slice(0, 2))
    await fill((await cluster.roles()).leader.port, api, 0, KEYS)
  const compared: Comparison[] = []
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
    const [own = [], gateway = [], gRPC = []] = results
    const pair: Pair = (key, through) => [medianOf(own, key), medianOf({ gateway, gRPC }[through], key)]
    for (const [what, ...rest] of work.compare(pair)) compared.push([`${work.title}: ${what}`, ...rest])
    details.push(
      ...results.map((turns, i) => [i === 0 ? work.title : '', sides[i]?.name ?? '', ...detail(turns)]),
    )
  }
  return [
    comparisons('etcd', compared),
    'CPU is the user and system time of the three nodes for one request, then that of the leader\nand of the mean follower. Failed requests are summed over the rounds and count for no rate.',
    table(HEAD, details),
  ]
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

/** A case for each role and number of clients. One client is judged by its latency, more by their rate. */
function grid(
  options: Options,
  prefix: string,
  calls: Work['calls'],
  aim: (clients: number) => Aim | undefined,
): Case[] {
  return options.roles.flatMap((role) =>
    options.clients.map(
      (clients): Case => ({
        title: `${prefix}${role}, ${clients} client${clients === 1 ? '' : 's'}`,
        calls,
        role,
        clients,
        compare: (pair) => [
          clients === 1
            ? ['p50 ms, gateway', ...pair('p50Ms', 'gateway'), LOWER]
            : ['per second, gateway', ...pair('rate', 'gateway'), aim(clients)],
          ['CPU µs, gRPC', ...pair('cpu', 'gRPC'), LOWER],
        ],
      }),
    ),
  )
}

/** The case of a client that does not get the lean path, for an unknown header or for other requests on its connection. */
function general(options: Options, prefix: string, calls: Work['calls']): Case[] {
  const only = {
    ...options,
    roles: options.roles.slice(0, 1),
    clients: options.clients.filter((count) => count === 64),
  }
  return grid(only, `general path, ${prefix}`, withHeader(calls, 'X-Other: 1'), () => undefined)
}

const WRITE_AIMS: Readonly<Record<number, Aim>> = { 64: ['ratio', '≥', 3], 256: ['ratio', '≥', 4] }

/** Durable writes of single keys. */
export const writes: Part = {
  needs: NEEDS,
  uses: USES,
  run: (options) =>
    measure(options, [
      ...grid(options, '', puts(), (clients) => WRITE_AIMS[clients]),
      ...general(options, '', puts()),
    ]),
}

/** Linearizable and stale reads of single keys. */
export const reads: Part = {
  needs: NEEDS,
  uses: USES,
  run: (options) =>
    measure(options, [
      ...grid(options, 'linearizable, ', gets(false), () => ['ratio', '≥', 4]),
      ...grid(options, 'stale, ', gets(true), () => ['ratio', '≥', 6]),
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
    const operations = ([ours, theirs]: readonly [number, number]) =>
      [ours * TXN_OPERATIONS, theirs * TXN_OPERATIONS] as const
    const compare: Case['compare'] = (pair) => [
      ['operations per second, gateway', ...operations(pair('rate', 'gateway')), ['ours', '≥', 100_000]],
      ['operations per second, gRPC', ...operations(pair('rate', 'gRPC'))],
    ]
    return measure(options, [
      { title: '64 sets in a request, leader, 16 clients', calls, role: 'leader', clients: 16, compare },
    ])
  },
}
