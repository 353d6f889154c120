/* `constellation reboot` lets one host at a time go down. */

import { setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import type { RebootLockState } from '../../../../agent/features/reboot/reboot-lock.ts'
import { until } from '../../../until.ts'
import { foundCluster, type Server, whole } from '../../cluster.ts'
import { begin, said, shows, systemctl, told } from '../../operator.ts'
import { simulate } from '../../simulate.ts'

const FREE = { holder: null, phase: null, cordoned: false }

const words = (flags: string, command: string): string =>
  `reboot --pause 0s ${flags} -- ${command}`.replace('  ', ' ')
const reboot = (server: Server, command: string, flags = '') => said(server, words(flags, command))
const stateOf = (server: Server) => server.api<RebootLockState>('reboot')
const inService = (server: Server) => until(async () => !(await stateOf(server)).cordoned, { within: 90_000 })
const put = (server: Server, path: string, body: object = {}) =>
  server.ask(`/v1/agent/${path}`, { method: 'PUT', body: JSON.stringify(body) })
/** Registers a service whose check must be reported anew after each boot. */
const addJob = (server: Server) =>
  put(server, 'service/register', { Name: 'job', Check: { TTL: '1h', Status: 'passing' } })

/** Begins a reboot whose command runs for a while, and resolves when that has begun. */
async function duringReboot(server: Server, flags = ''): Promise<ReturnType<typeof begin>> {
  const command = begin(server, words(flags, 'sleep 10'))
  await command.prints(/running:/)
  return command
}

const PARTS: Readonly<Record<string, (t: Test, servers: readonly Server[]) => Promise<void>>> = {
  async 'three hosts that ask at once go one after the other, each drained'(t, servers) {
    const seen: unknown[] = []
    for (const server of servers)
      server.host.install('/usr/bin/upgrade', async () => {
        await sleep(3000)
        const nodes = await server.api<{ name: string; role: string; cordoned: boolean }[]>('nodes')
        const leases = await server.api<{ heldBySelf: boolean }[]>('leases')
        const out = nodes.flatMap(({ name, role, cordoned }) => (cordoned ? `${name} ${role}` : []))
        seen.push(`${out} with ${leases.filter(({ heldBySelf }) => heldBySelf).length} leases`)
        return 0
      })
    for (const output of await Promise.all(servers.map((server) => reboot(server, 'upgrade'))))
      t.match(output, /released the reboot lock and is in service exit 0$/)
    t.strictSame(
      seen.sort(),
      servers.map(({ name }) => `${name} voter with 0 leases`),
      'one host is out at a time',
    )
  },

  async 'an only copy keeps its traffic, after a warning, while the others are drained'(t, [n1, n2]) {
    const copies = [
      [n1, 'single'],
      [n1, 'pair'],
      [n2, 'pair'],
    ] as const
    for (const [server, Name] of copies)
      await put(server, 'service/register', { Name, Port: 8080, Tags: ['traefik.enable=true'] })
    const passing = async (name: string) =>
      JSON.parse((await n2.ask(`/v1/health/service/${name}?passing`)).text).length
    await shows(n1, 'reboot --status', /^(?!.*"pair").*warning: "single" has no other running copy/)
    const command = await duringReboot(n1)
    t.strictSame(
      [await passing('pair'), await passing('single')],
      [1, 1],
      'only the other service loses a copy',
    )
    await n2.run('drain n1')
    t.equal(await passing('single'), 0, 'the drain of an operator exempts nothing')
    t.equal(await command.ended(), 0)
    t.match(command.printed(), /^warning: "single" has no other running copy.*\ndraining:.*stays cordoned/ms)
    t.match(await reboot(n2, 'true', '--wait 0s'), /not run: n1 is drained.*exit 75$/)
    t.match(
      await reboot(n1, 'true'),
      /^(?!.*no other running copy).*stays cordoned.*exit 0$/,
      'an earlier drain stays',
    )
    await n1.must('uncordon n1')
    for (const [server, name] of copies) await put(server, `service/deregister/${name}`)
  },

  async 'mistakes are refused, and a failed command and Ctrl-C give the lock back'(t, [n1]) {
    t.match(await said(n1, 'reboot n2'), /there is no program 'n2'.*exit 64$/)
    const elsewhere = { env: { BOOT_ID: 'of-another-host' } }
    t.match(await said(n1, 'reboot -- true', elsewhere), /another host, n1.*exit 64$/)
    t.match(await n1.ask('/api/v1/reboot?ticket=a&phase=draining&timeout=0', { method: 'PUT' }), {
      text: /timeout must be 1 to/,
    })
    n1.host.install('/usr/bin/broken', async () => 3)
    t.match(await reboot(n1, 'broken', '--reboots'), /broken ended with 3.*exit 3$/)
    t.has(await stateOf(n1), FREE)
    for (const [pause, line] of [
      ['1m', /drained:/],
      ['0s', /running:/],
    ] as const) {
      const command = begin(n1, `reboot --pause ${pause} -- sleep 50`)
      await command.prints(line)
      command.process.kill('SIGINT')
      t.strictSame([await command.ended(), command.printed().includes('running:')], [130, pause === '0s'])
      await inService(n1)
      t.has(await stateOf(n1), FREE)
    }
  },

  async 'the lock outlives a restart of the agent, and ends after a boot when checks have passed again'(
    t,
    [, , n3],
  ) {
    await addJob(n3)
    t.match(await reboot(n3, 'true', '--reboots'), /rebooting: .*exit 0$/)
    await systemctl(n3, 'restart')
    await until(async () => (await stateOf(n3)).holder === 'n3')
    t.match(await reboot(n3, 'true', '--wait 1s'), /not run: n3 holds the reboot lock.*exit 75$/)
    await n3.host.must(['systemctl', 'reboot'])
    await until(() => n3.host.boots === 2)
    await shows(n3, 'reboot --status', /reboot lock: n3 n3: returning job does not pass yet/)
    await put(n3, 'check/pass/service:job')
    await inService(n3)
    t.has(await stateOf(n3), FREE)
  },

  async 'a long command keeps the lock, and a service that it breaks stops the other hosts'(t, [n1, , n3]) {
    const command = await duringReboot(n3, '--timeout 2s')
    t.match(await reboot(n1, 'true', '--wait 5s'), /not run: n3 holds the reboot lock.*exit 75$/)
    await put(n3, 'check/fail/service:job')
    t.equal(await command.ended(), 1)
    t.match(command.printed(), /job does not pass yet; n3 stays drained/)
    await shows(n1, 'reboot --status', /n3 is not back in service/)
    await told(n3, 'reboot-unfinished')
    await put(n3, 'service/deregister/job')
    await n1.must('uncordon n3')
    await until(async () => (await stateOf(n3)).phase === null)
  },

  async 'a host that stays away loses the lock, and finishes when it comes after all'(t, [n1, , n3]) {
    t.match(await reboot(n3, 'true', '--reboots --timeout 2s'), /exit 0$/)
    const boot = n3.host.powerOff()
    await shows(n1, 'reboot --status', /n3 is away/)
    t.match(await reboot(n1, 'true', '--wait 0s'), /n3 is away .*forget n3.*exit 75$/)
    t.match(await reboot(n1, 'true', '--wait 0s --ignore n3'), /no majority.*exit 75$/)
    boot()
    await inService(n3)
  },
}

t.test('three hosts share the reboot lock', async (t) => {
  await simulate(async (world) => {
    const servers = await foundCluster(world)
    for (const [sentence, part] of Object.entries(PARTS)) {
      if (!t.passing()) return
      world.note('scene', sentence)
      await part(t, servers)
    }
  })
})

t.test('one host, and each of two voters, finishes its own reboot', async (t) => {
  for (const hosts of [1, 2])
    await simulate(async (world) => {
      const servers = await foundCluster(world, { hosts })
      if (hosts === 2) await until(() => servers[0].must('raft add n2'))
      const outputs = await Promise.all(
        servers.map((server) => said(server, 'reboot --reboots -- systemctl reboot')),
      )
      t.match(
        outputs.join(),
        hosts === 2 ? /warning: while n\d is down, nothing can be written/ : /rebooting/,
      )
      await until(() => servers.every(({ host }) => host.boots === 2), { within: 90_000 })
      for (const server of servers) await inService(server)
      await whole(servers)
    })
})
