import { createHash, randomFillSync } from 'node:crypto'
import { once } from 'node:events'
import { createReadStream, createWriteStream, existsSync, mkdirSync, statSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { pipeline } from 'node:stream/promises'
import { rssBytes } from '../process-cost.ts'
import { figure, table } from '../report/figures.ts'
import { arrival, type Run, type Scene } from './scene.ts'

const EXTRA_MB_MAX = 100
const SAMPLE_MS = 20
const FILE = 'large.bin'

/** Moves one large file by a push and then from an HTTP origin. Answers Markdown, and whether the goal is met. */
export async function measureLarge(
  scene: Scene,
  megabytes: number,
): Promise<{ readonly text: string; readonly isMet: boolean }> {
  const { sender, receiver, leader } = scene.seats
  const [folder, synced] = [scene.path('large'), scene.path('large-synced')]
  const [file, copy] = [`${folder}/${FILE}`, `${synced}/current/${FILE}`]
  const files = (...args: string[]): Run => scene.files(sender, args, { counted: false })
  await using origin = createServer((_request, response) => {
    response.setHeader('content-length', statSync(file).size)
    pipeline(createReadStream(file), response).catch(() => {})
  })
  await once(origin.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${(origin.address() as AddressInfo).port}/${FILE}`
  const commands = {
    push: ['push', 'large', folder],
    'HTTP origin': ['add', 'large', url, '--replace', '--every', 'never'],
  }
  mkdirSync(folder)
  const [commandMb = 0] = await peaksMb(files('push', 'large', folder, '--allow-empty'), [])
  const sync = scene.files(receiver, ['sync', 'large', synced], { counted: false })
  await arrival(() => existsSync(`${synced}/current`), sync)
  await scene.rest()
  const pids = [...[sender, receiver, leader].map((seat) => scene.cluster.pid(seat)), sync.child.pid ?? 0]
  // Once for both ways, because the second could use memory that the first has left.
  const beforeMb = [commandMb, ...pids.map((pid) => rssBytes(pid) / 1e6)]
  const rows = []
  for (const [i, [way, args]] of Object.entries(commands).entries()) {
    const bytes = megabytes * 1e6 + i
    await pipeline(randomChunks(bytes), createWriteStream(file, { flush: true }))
    const [term, from] = [await scene.term(), performance.now()]
    const run = files(...args)
    const arrived = arrival(() => statSync(copy, { throwIfNoEntry: false })?.size === bytes, run)
    const extraMb = (await peaksMb(run, pids, arrived)).map((mb, at) => mb - (beforeMb[at] ?? 0))
    rows.push({
      way,
      seconds: (performance.now() - from) / 1000,
      extraMb,
      elections: (await scene.term()) - term,
    })
    if ((await hashOf(copy)) !== (await hashOf(file))) throw new Error(`the copy by ${way} differs`)
  }
  const isMet = rows.every(({ extraMb, elections }) => elections === 0 && Math.max(...extraMb) < EXTRA_MB_MAX)
  const head = ['s', 'extra MB: command', 'its agent', 'agent of sync', 'leader', '`files sync`', 'new terms']
  const lines = rows.map(({ way, seconds, extraMb, elections }) => [way, seconds, ...extraMb, elections])
  const verdict = `Under ${EXTRA_MB_MAX} MB of extra memory in each process, and no election: ${isMet ? 'met' : 'MISSED'}.`
  return { text: `${table([`${figure(megabytes)} MB`, ...head], lines)}\n\n${verdict}`, isMet }
}

/** The most resident memory of the command and of each other process, until the command and `also` have ended. */
async function peaksMb(
  run: Run,
  others: readonly number[],
  also?: Promise<void>,
): Promise<readonly number[]> {
  const pids = [run.child.pid ?? 0, ...others]
  const peaks = pids.map(() => 0)
  const timer = setInterval(() => {
    for (const [i, pid] of pids.entries())
      if (i > 0 || run.child.exitCode === null) peaks[i] = Math.max(peaks[i] ?? 0, rssBytes(pid) / 1e6 || 0)
  }, SAMPLE_MS)
  await Promise.all([run.ended, also]).finally(() => clearInterval(timer))
  return peaks
}

function* randomChunks(bytes: number): Generator<Buffer> {
  for (let left = bytes; left > 0; left -= 2 ** 20)
    yield randomFillSync(Buffer.allocUnsafe(Math.min(left, 2 ** 20)))
}

async function hashOf(file: string): Promise<string> {
  const hash = createHash('sha256')
  await pipeline(createReadStream(file), hash)
  return hash.digest('hex')
}
