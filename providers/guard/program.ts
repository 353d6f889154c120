import { readFileSync } from 'node:fs'
import { request } from 'node:http'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { killContainers, livingContainers } from '../../runtime/container-groups.ts'
import { Enforcer, type GuardedEngine, TICK_MS } from './enforcer.ts'
import { INSIDE, WITH_RUN_ONCE } from './invocation.ts'
import { askForRenewal } from './renewal-wire.ts'

const ANSWER_MS = 20_000
/** The container has ended already, or is gone. */
const DONE = [304, 404, 409]

function say(line: string): void {
  process.stdout.write(`${new Date().toISOString()} ${line}\n`)
}

function ask(method: string, path: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const signal = AbortSignal.timeout(ANSWER_MS)
    const asking = request({ socketPath: INSIDE.socket, method, path, signal, agent: false }, (answer) => {
      const { statusCode = 0 } = answer
      if (statusCode < 300 || DONE.includes(statusCode)) return resolve(text(answer))
      answer.resume()
      reject(new Error(`the engine answers with status ${statusCode}`))
    })
    asking.on('error', (error: NodeJS.ErrnoException) => {
      if (error.code !== 'ECONNREFUSED') return reject(error)
      // An engine that restarts makes a new socket, and only a new start of this container mounts that.
      say('the engine has gone; ending, so that it starts this container anew')
      process.exit(1)
    })
    asking.end()
  })
}

const engine: GuardedEngine = {
  async running(label) {
    const query = new URLSearchParams(label === null ? {} : { filters: JSON.stringify({ label: [label] }) })
    const listed: { Id: string; Names?: string[]; Labels?: Record<string, string> }[] = JSON.parse(
      await ask('GET', `/containers/json?${query}`),
    )
    return listed.map(({ Id, Names, Labels }) => ({
      id: Id,
      // The other names are those of links.
      name: Names?.find((name) => name.lastIndexOf('/') === 0)?.slice(1) ?? Id,
      labels: Labels ?? {},
    }))
  },
  stop: async (id, graceSeconds) => void (await ask('POST', `/containers/${id}/stop?t=${graceSeconds}`)),
  kill: async (id) => void (await ask('POST', `/containers/${id}/kill`)),
  remove: async (name) => void (await ask('DELETE', `/containers/${name}?force=true&v=true`)),
}

function killGroups(ids: readonly string[]): void {
  const living = [...livingContainers(INSIDE.groups).intersection(new Set(ids))]
  if (living.length === 0) return
  killContainers(INSIDE.groups, living)
  say(`killing the control groups of ${living.map((id) => id.slice(0, 12)).join(', ')}`)
}

/** Guards this host's containers until the process ends. The arguments are the name of the guard's container, and flags. */
export async function runGuard([name = '', ...flags]: readonly string[]): Promise<never> {
  const bootId = readFileSync('/proc/sys/kernel/random/boot_id', 'latin1').trim()
  const now = () => ({
    bootId,
    uptimeMs: Math.round(Number.parseFloat(readFileSync('/proc/uptime', 'latin1')) * 1000),
  })
  const options = { name, folder: INSIDE.folder, withRunOnce: flags.includes(WITH_RUN_ONCE) }
  const enforcer = new Enforcer(options, { engine, killGroups, ask: askForRenewal, now, say })
  // The first process of a container ignores a signal for which it has no handler.
  process.on('SIGTERM', () => process.exit(0))
  say('guarding')
  for (;;) {
    await enforcer.tick()
    await sleep(TICK_MS)
  }
}
