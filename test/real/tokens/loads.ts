import assert from 'node:assert/strict'
import { join } from 'node:path'
import { until } from '../../until.ts'
import { type NpmConsul, npmConsul } from '../clients/npm-consul.ts'
import { PYTHON } from '../clients/programs.ts'
import { startCommand } from '../command.ts'

/** A client that repeats its work until it fails or is stopped. */
export interface Load {
  rounds(): number
  failure(): string | null
  stop(): Promise<unknown>
}

/** Starts a client of the agent at this port. */
export type Start = (port: number, secret: string) => Load

/** Waits for a whole round that begins after this call. Answers null, or why the client failed. */
export async function nextRound(load: Load): Promise<string | null> {
  const wanted = load.rounds() + 2
  await until(() => load.rounds() >= wanted || load.failure() !== null)
  return load.failure()
}

/** A client of rounds.py. */
export function pythonLoad(work: 'application' | 'tooz', env: Readonly<Record<string, string>>): Start {
  return (port, input) => {
    const args = [join(import.meta.dirname, 'rounds.py'), work, String(port)]
    const running = startCommand(PYTHON, args, { env, input, timeoutMs: 110_000 })
    let failure: string | null = null
    void running.ended.then(({ err }) => {
      failure = err
    })
    const stop = () => {
      running.signal('SIGKILL')
      return running.ended
    }
    return { rounds: () => running.out().length, failure: () => failure, stop }
  }
}

/** The application of docs/security/policies.md, written with npm `consul`. */
export const npmLoad: Start = (port, secret) => {
  const consul = npmConsul(port, secret)
  let rounds = 0
  let failure: string | null = null
  const repeat = async () => {
    for (; failure === null; rounds++) await application(consul, crypto.randomUUID())
  }
  const ended = repeat().catch((error) => {
    failure = String(error)
  })
  const stop = () => {
    failure ??= 'stopped'
    return ended.finally(() => consul.destroy())
  }
  return { rounds: () => rounds, failure: () => failure, stop }
}

async function application(consul: NpmConsul, id: string): Promise<void> {
  const key = `shop/${id}`
  const { ID: session } = await consul.session.create({ ttl: '60s' })
  assert(await consul.kv.set({ key, value: 'v', acquire: session }))
  const index = (await consul.kv.get(key))?.ModifyIndex ?? 0
  assert.equal((await consul.kv.get({ key, index, wait: '20ms' }))?.Session, session)
  assert((await consul.kv.keys('shop/')).includes(key))
  await consul.session.renew(session)
  await consul.transaction.create([{ KV: { Verb: 'delete', Key: key } }])
  await consul.session.destroy(session)
  await consul.agent.service.register({ id, name: 'shop', check: { ttl: '60s' } })
  await consul.agent.check.pass(`service:${id}`)
  assert.equal((await consul.health.service({ service: 'db', passing: true })).length, 1, 'db is hidden')
  await consul.agent.service.deregister(id)
}
