import { setTimeout as delay } from 'node:timers/promises'
import { ask } from '../../../test/real/http.ts'
import type { Part } from '../options.ts'
import { table } from '../report/figures.ts'
import { base64, consulApi, keyOf, send } from '../stores/apis.ts'
import { Cluster } from '../stores/cluster.ts'
import { metricsOf } from '../stores/metrics.ts'
import { ours, type Seat } from '../stores/programs.ts'

const PROBE_MS = 10
const LONG_MS = 120_000
/** So many writes of this size make each node collect all garbage and take a snapshot. */
const AFTERWARDS = { writes: 300, bytes: 256 * 1024 }
const DELETE_TREE = { Verb: 'delete-tree', Key: 'bench/' }

/** Asks the node again and again until `signal` aborts. Answers the longest wait in milliseconds. */
async function longestWait({ port }: Seat, signal: AbortSignal): Promise<number> {
  let longest = 0
  while (!signal.aborted) {
    longest = Math.max(longest, (await ask(port, '/v1/kv/probe?stale', { timeoutMs: LONG_MS })).ms)
    await delay(PROBE_MS)
  }
  return longest
}

/** @throws Error for another status */
async function expect(status: number, answer: ReturnType<typeof ask>): Promise<void> {
  const got = await answer
  if (got.status !== status)
    throw new Error(`expected ${status}, got ${got.status}: ${got.text.slice(0, 200)}`)
}

function transact(port: number, status: number, operations: readonly object[]): Promise<void> {
  const body = JSON.stringify(operations.map((KV) => ({ KV })))
  return expect(status, ask(port, '/v1/txn', { method: 'PUT', body, timeoutMs: LONG_MS }))
}

async function fillTree(port: number, keys: number): Promise<void> {
  const Value = base64('v'.repeat(100))
  let next = 0
  const client = async (): Promise<void> => {
    while (next < keys) {
      const length = Math.min(128, keys - next)
      await transact(
        port,
        200,
        Array.from({ length }, () => ({ Verb: 'set', Key: keyOf(next++), Value })),
      )
    }
  }
  await Promise.all(Array.from({ length: 8 }, client))
}

async function writeOn(port: number): Promise<void> {
  const calls = ['a', 'b'].map((letter) => consulApi.put('other', letter.repeat(AFTERWARDS.bytes)))
  for (let i = 0; i < AFTERWARDS.writes / calls.length; i++) for (const call of calls) await send(port, call)
}

/** How long the nodes do not answer when a large tree of keys is deleted. */
export const deletion: Part = {
  needs: [],
  uses: ['treeKeys'],
  async run({ executable, treeKeys }) {
    await using cluster = new Cluster(ours(executable))
    await cluster.found()
    const { port } = (await cluster.roles()).leader
    const rows: (string | number)[][] = []
    const measure = async (what: string, keysLeft: number, work: () => Promise<unknown>): Promise<void> => {
      await cluster.rest()
      const end = new AbortController()
      const timed = async (): Promise<number> => {
        const from = performance.now()
        await work()
        const ms = performance.now() - from
        const status = keysLeft === 0 ? 404 : 200
        for (const seat of cluster.seats)
          await expect(
            status,
            ask(seat.port, `/v1/kv/${keyOf(keysLeft && keysLeft - 1)}`, { timeoutMs: LONG_MS }),
          )
        return ms
      }
      const probes = cluster.seats.map((seat) => longestWait(seat, end.signal))
      const [ms, ...waits] = await Promise.all([timed().finally(() => end.abort()), ...probes])
      const heaps = await Promise.all(
        cluster.seats.map(async (seat) => (await metricsOf(seat))('nodejs_heap_size_used_bytes')),
      )
      rows.push([what, ms, ...waits, Math.max(...heaps.flat()) / 2 ** 20])
    }
    await fillTree(port, treeKeys)
    await measure('nothing, for a second', treeKeys, () => delay(1000))
    await measure('`delete-tree`, rolled back', treeKeys, () =>
      transact(port, 409, [DELETE_TREE, { Verb: 'get', Key: 'missing' }]),
    )
    const deletions = {
      '`DELETE ?recurse`': () =>
        expect(200, ask(port, '/v1/kv/bench/?recurse', { method: 'DELETE', timeoutMs: LONG_MS })),
      '`delete-tree` of all keys': () => transact(port, 200, [{ ...DELETE_TREE, Key: '' }]),
    }
    for (const [at, [what, work]] of Object.entries(deletions).entries()) {
      if (at > 0) await fillTree(port, treeKeys)
      await measure(what, 0, work)
      await measure('the writes after it', 0, () => writeOn(port))
    }
    return [
      `Our store alone, with ${treeKeys.toLocaleString('en-US')} keys below one prefix. A client of each node reads a key with \`?stale\` every ${PROBE_MS} ms, and\nnotes its longest wait. After a deletion come ${AFTERWARDS.writes} writes of ${AFTERWARDS.bytes / 1024} KiB, so that the nodes collect the garbage and take a snapshot.`,
      table(
        [
          '',
          'took, ms',
          ...cluster.seats.map(({ name }) => `longest wait at ${name}, ms`),
          'largest heap then, MiB',
        ],
        rows,
      ),
    ]
  },
}
