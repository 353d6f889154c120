import t from 'tap'
import { reportAtEnd } from '../../safety.ts'
import { until } from '../../until.ts'
import { cut, destroySessions, drain, killAgent, stopAgent } from './faults.ts'
import { interfaceTests } from './interfaces.ts'
import { kernelTests } from './kernel.ts'
import { ADDRESS, command, run, Scene, SECOND_ADDRESS } from './scene.ts'
import { watchdogTests } from './watchdog.ts'

await t.test('an address in a real kernel', kernelTests)
await t.test('the watchdog of an address', watchdogTests)
await t.test('a host with several interfaces', interfaceTests)

await t.test('five hosts with two floating addresses', async (t) => {
  const scene = await Scene.create({ hosts: 5, addresses: [ADDRESS, SECOND_ADDRESS], visitMs: 100 })
  t.teardown(() => scene.close(!t.passing()))
  const { kernels, visitor } = scene
  reportAtEnd(t, 'an address is on one host', () => kernels.doubles)
  await run(`ip address add ${SECOND_ADDRESS}/32 dev br0`)
  await scene.heal()

  await t.test('an address that a stranger has is not taken, and the stranger is named', async (t) => {
    const [{ address: mac }] = JSON.parse(await run('ip -json link show br0'))
    const tables = async (): Promise<string> =>
      (await Promise.all(scene.agents.map((agent) => command(agent, 'leases')))).join('')
    await until(async () => (await tables()).includes(`${mac} already answers for ${SECOND_ADDRESS}`), {
      why: tables,
    })
    t.strictSame(kernels.hostsWith(SECOND_ADDRESS), [])
    await run(`ip address delete ${SECOND_ADDRESS}/32 dev br0`)
  })

  await t.test('an operator moves it, and every node knows why it moved', async (t) => {
    const holder = await scene.serving()
    const next = scene.others(holder).at(-1) ?? holder
    t.match(
      await command(holder, `leases move lb_leader ${next.name}`),
      `${next.name} holds lb_leader with token`,
    )
    t.equal((await scene.serving(holder)).name, next.name)
    const line = new RegExp(`lb_leader +${next.name} +\\d+ +an operator moved it from ${holder.name}\n`)
    t.match(await command(next, 'leases history lb_leader'), line)
    await t.rejects(command(next, 'leases move lb_leader n9'), /no node has the name or id "n9"/)
    await t.rejects(command(next, 'leases release nothing'), /no lease has the name "nothing"/)
  })

  await t.test('a leader that gets the address hands leadership over, and keeps the address', async (t) => {
    const before = await scene.settled()
    const { leader } = await before.status()
    await command(before, `leases move lb_leader ${leader}`)
    await scene.serving(before)
    t.equal((await scene.settled()).name, leader)
  })

  await t.test('every node tells which addresses it can take', async (t) => {
    const nodes = await scene.others()[0].json<{ meta: { floats?: string } }[]>('/api/v1/nodes')
    t.strictSame(
      nodes.map(({ meta }) => meta.floats),
      Array(5).fill('01'),
    )
  })

  for (const [name, fault] of Object.entries({ destroySessions, cut, drain, stopAgent, killAgent })) {
    await t.test(`${name}: another host answers, and never two have an address`, async (t) => {
      // The cluster can spare the two agents that end last, and their start would only take time.
      if (fault !== killAgent) await scene.heal()
      const holder = await scene.serving()
      const since = performance.now()
      await fault(scene, holder)
      t.comment(`without an answer for ${Math.round(visitor.longestSilence(since))} ms`)
      t.strictSame([...kernels.doubles], [])
    })
  }

  const hosts = (): string[] => [ADDRESS, SECOND_ADDRESS].flatMap((address) => kernels.hostsWith(address))
  await until(() => new Set(hosts()).size === 2, { why: () => ['the addresses are on two hosts', hosts()] })
  t.strictSame(visitor.certificateErrors, [])
})
