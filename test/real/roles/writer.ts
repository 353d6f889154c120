import { setTimeout as delay } from 'node:timers/promises'
import type { Test } from 'tap'
import { until } from '../../until.ts'
import { ms } from '../cluster.ts'

const EVERY_MS = 10
const WRITES = 50

/** A connection of a client that knows one address. */
export interface Connection {
  /** Resolves when the database has acknowledged the number. */
  write(number: number): Promise<unknown>
  /** All numbers that the database has. */
  read(): Promise<readonly number[]>
  close(): unknown
}

let next = 0

/**
 * Writes a number every 10 ms, each once, and connects again after any error. It goes on from before `fault` until some writes after
 * that has resolved, prints the longest pause between two acknowledgements, and answers the acknowledged numbers that are gone.
 * @param fault resolves when another copy is the primary
 */
export async function writeThrough(
  t: Test,
  what: string,
  connect: () => Promise<Connection>,
  fault: () => Promise<unknown>,
): Promise<readonly number[]> {
  const acknowledged: number[] = []
  let [lastMs, pauseMs, failed, isOver] = [Number.NaN, 0, 0, false]
  const writing = (async () => {
    let connection: Connection | null = null
    for (; !isOver; await delay(EVERY_MS)) {
      const number = ++next
      try {
        connection ??= await connect()
        await connection.write(number)
        acknowledged.push(number)
        pauseMs = Math.max(pauseMs, performance.now() - lastMs || 0)
        lastMs = performance.now()
      } catch {
        failed++
        await connection?.close()
        connection = null
      }
    }
    await connection?.close()
  })()
  const more = (): Promise<unknown> => {
    const count = acknowledged.length + WRITES
    return until(() => acknowledged.length >= count, {
      within: 60_000,
      why: `writes are acknowledged around ${what}`,
    })
  }
  try {
    await more()
    await fault()
    await more()
  } finally {
    isOver = true
    await writing
  }
  const reader = await connect()
  const kept = new Set(await reader.read().finally(() => reader.close()))
  const lost = acknowledged.filter((number) => !kept.has(number))
  t.comment(
    `${what}: pause ${ms(pauseMs)}, lost ${lost.length} of ${acknowledged.length} acknowledged writes, ${failed} attempts failed`,
  )
  return lost
}
