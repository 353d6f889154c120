import { spawn } from 'node:child_process'
import { once } from 'node:events'
import type { Test } from 'tap'
import { PROMPT_RESET_MS, WATCHDOG_MS, Watchdog } from '../../../providers/floating-address/watchdog.ts'
import { until } from '../../until.ts'
import { isThere, startWaitingClients } from './kernel.ts'
import { run } from './scene.ts'

const ADDRESS = '10.68.0.250'
const OWN = '10.68.0.1'
const MODULE = import.meta.resolve('../../../providers/floating-address/watchdog.ts')

const isRemoved = async (): Promise<boolean> => !(await run('ip address show dev w0')).includes(ADDRESS)

/** Starts a process that resets a watchdog once, in a process group of its own. Returns its pid. */
async function startAgent(t: Test, endsWithAgent: boolean): Promise<number> {
  const script = `const { Watchdog } = await import(${JSON.stringify(MODULE)})
        const watchdog = new Watchdog(${JSON.stringify({ address: ADDRESS, endsWithAgent })})
        while (!(await watchdog.reset()));
        console.log()`
  const agent = spawn(process.execPath, ['--input-type=module', '-e', script], {
    detached: true,
    timeout: 60_000,
  })
  t.teardown(() => agent.kill('SIGKILL'))
  await once(agent.stdout, 'data')
  return Number(agent.pid)
}

/** `Watchdog` with an address that the kernel would keep for ten minutes. */
export async function watchdogTests(t: Test): Promise<void> {
  await run('ip link add w0 up type veth peer name w1')
  t.teardown(() => run('ip link delete w0'))
  const add = (address: string) => run(`ip address replace ${address} dev w0 valid_lft 600 preferred_lft 600`)
  await add(`${OWN}/24`)
  t.beforeEach(() => add(`${ADDRESS}/32`))

  for (const [signal, endsWithAgent, leastMs, mostMs] of [
    ['SIGSTOP', true, 1200, 2500],
    ['SIGKILL', false, 1100, WATCHDOG_MS],
    ['SIGKILL', true, 0, 1000],
  ] as const) {
    await t.test(`${signal} to the agent's group: it removes the address within ${mostMs} ms`, async (t) => {
      const agent = await startAgent(t, endsWithAgent)
      const since = performance.now()
      process.kill(-agent, signal)
      await until(isRemoved)
      const ms = Math.round(performance.now() - since)
      t.ok(ms >= leastMs && ms <= mostMs, `${ms} ms`)
      t.ok(isThere(OWN), 'an address from DHCP stays')
    })
  }

  await t.test('after a crash of the agent, no client is left waiting', async (t) => {
    const waiting = await startWaitingClients(t, ADDRESS, OWN)
    process.kill(-(await startAgent(t, true)), 'SIGKILL')
    await until(isRemoved)
    await until(async () => (await waiting()) === 0, { within: 5000, why: 'no client waits' })
    t.ok(isThere(OWN))
  })

  await t.test('a reset that must be prompt counts only if it is', async (t) => {
    const watchdog = new Watchdog({ address: ADDRESS, endsWithAgent: true })
    t.teardown(() => watchdog.stop())
    const missTheTime = (): Promise<unknown> => {
      const lateAt = performance.now() + PROMPT_RESET_MS + 300
      return until(() => performance.now() > lateAt)
    }
    t.notOk(await watchdog.resetIfPrompt(), 'it starts no process')
    await until(() => watchdog.reset())
    const end = performance.now() + WATCHDOG_MS + 500
    await until(async () => (await watchdog.resetIfPrompt()) && performance.now() > end)
    t.ok(isThere(ADDRESS))
    await missTheTime()
    t.same(await Promise.all([watchdog.resetIfPrompt(), watchdog.reset()]), [false, true])
    await missTheTime()
    await until(async () => !(await watchdog.resetIfPrompt()) && !isThere(ADDRESS), {
      why: 'the address is removed in spite of late resets',
    })
  })

  await t.test('resets keep the address, and so does a stop', async (t) => {
    const watchdog = new Watchdog({ address: ADDRESS, endsWithAgent: true })
    const ended = new Promise<void>((resolve) => watchdog.onEnd(resolve))
    const end = performance.now() + WATCHDOG_MS + 500
    await until(async () => (await watchdog.reset()) && performance.now() > end)
    watchdog.stop()
    await ended
    t.ok(isThere(ADDRESS))
  })
}
