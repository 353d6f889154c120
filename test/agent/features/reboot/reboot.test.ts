// @long: run by `npm run test:long`

import { once } from 'node:events'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import type { RebootLockState } from '../../../../agent/features/reboot/reboot-lock.ts'
import { until } from '../../../until.ts'
import { runInProcess, startConstellation } from '../../cli/run.ts'
import { type LocalNode, localCluster } from '../../local-cluster.ts'

/** Every run names its command, because the default would reboot the machine of the tests. */
function reboot(node: LocalNode, script: string, ...flags: string[]): ReturnType<LocalNode['run']> {
  return node.run(
    'reboot',
    '--pause',
    '0s',
    '--wait',
    '30s',
    '--timeout',
    '30s',
    ...flags,
    '--',
    'sh',
    '-c',
    script,
  )
}

async function stateOf(node: LocalNode): Promise<RebootLockState> {
  return (await fetch(`http://${node.address}/api/v1/reboot`)).json() as Promise<RebootLockState>
}

async function inService(node: LocalNode): Promise<void> {
  await until(async () => (await stateOf(node)).cordoned === false, { why: () => [stateOf(node)] })
}

/** A command that runs until `end` is called. */
function gate(t: Test): { readonly script: string; began(): Promise<unknown>; end(): void } {
  const folder = t.testdir()
  return {
    script: `cd '${folder}'; touch began; while [ -e began ] && [ ! -e end ]; do sleep 0.02; done`,
    began: () => until(() => existsSync(join(folder, 'began'))),
    end: () => writeFileSync(join(folder, 'end'), ''),
  }
}

/** Registers a service whose check passes. While `hangs` is set, the check gets no result. */
async function web(t: Test, node: LocalNode): Promise<{ hangs: boolean }> {
  const service = { hangs: false }
  const server = createServer(async (_request, response) => {
    await until(() => !service.hangs)
    response.end()
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.teardown(async () => {
    service.hangs = false
    await node.put('/v1/agent/service/deregister/web')
    server.close()
  })
  const HTTP = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`
  await node.put('/v1/agent/service/register', {
    Name: 'web',
    Check: { HTTP, Interval: '1h', Timeout: '1m' },
  })
  await until(async () => (await node.run('services', 'web')).out.includes('passing'))
  return service
}

const FREE = { holder: null, phase: null, cordoned: false }

const SCENARIOS: Record<string, (t: Test, nodes: Record<'n1' | 'n2' | 'n3', LocalNode>) => Promise<void>> = {
  async 'three hosts that ask at once go one after the other, each drained'(t, { n1, n2, n3 }) {
    const folder = t.testdir()
    const waiting = new Map([n1, n2, n3].map((node) => [node.config.node.name, node]))
    const runs = [...waiting].map(([name, node]) =>
      reboot(
        node,
        `cd '${folder}'; mkdir one || exit 9; printf ${name} > who; while [ -s who ]; do sleep 0.02; done; rmdir one`,
      ),
    )
    while (waiting.size > 0) {
      const name = await until(() => readFileSync(join(folder, 'who'), 'utf8') || null)
      const rows: Record<string, unknown>[] = JSON.parse(
        (await waiting.get(name)?.run('members', '--json'))?.out ?? '',
      )
      const out = rows.filter(({ cordoned }) => cordoned).map((row) => [row.name, row.role, row.leases])
      t.strictSame(out, [[name, 'voter', []]])
      waiting.delete(name)
      writeFileSync(join(folder, 'who'), '')
    }
    for (const run of runs)
      t.match(await run, { code: 0, err: /released the reboot lock and is in service\n$/ })
  },

  async 'an only copy keeps its traffic, after a warning, while the others are drained'(t, { n1, n2 }) {
    for (const [node, Name] of [
      [n1, 'single'],
      [n1, 'pair'],
      [n2, 'pair'],
    ] as const) {
      await node.put('/v1/agent/service/register', { Name, Port: 8080, Tags: ['traefik.enable=true'] })
      t.teardown(() => node.put(`/v1/agent/service/deregister/${Name}`))
    }
    const get = async (node: LocalNode, path: string) => (await fetch(`http://${node.address}${path}`)).json()
    const passing = async (node: LocalNode, name: string) =>
      (await get(node, `/v1/health/service/${name}?passing`)).length
    for (const node of [n1, n2]) await until(async () => (await passing(node, 'pair')) === 2)
    t.match((await n1.run('reboot', '--status')).out, /^warning: "single" has no other running copy/m)
    const command = gate(t)
    const run = reboot(n1, command.script)
    await command.began()
    await until(async () => (await passing(n2, 'pair')) === 1)
    t.equal(await passing(n2, 'single'), 1)
    t.equal((await get(n2, '/api/v1/traefik')).http.services.single.loadBalancer.servers.length, 1)
    await n2.run('drain', 'n1')
    await until(async () => (await passing(n2, 'single')) === 0, {
      why: 'the drain of an operator exempts nothing',
    })
    command.end()
    t.match(await run, { code: 0, err: /^warning: "single" has no other running copy.*\ndraining:/m })
    t.notMatch((await reboot(n1, 'true')).err, /no other running copy/, 'nor does a reboot after that drain')
    await n1.run('uncordon', 'n1')
  },

  async 'a command that fails gives the lock back, also one that was to reboot'(t, { n1 }) {
    t.match(await reboot(n1, 'exit 3', '--reboots'), { code: 3, err: /sh ended with 3\n/ })
    t.has(await stateOf(n1), FREE)
  },

  async 'mistakes are refused before anything is drained'(t, { n1, n2 }) {
    t.match(await n1.run('reboot', 'n2'), { code: 64, err: /^constellation: there is no program 'n2'/ })
    const env = { ...n1.env, CONSTELLATION_HTTP_ADDR: n2.address }
    t.match(await runInProcess(['reboot', '--', 'true'], { env }), {
      code: 64,
      err: /^constellation: .* another host, n2/,
    })
    await t.rejects(n1.put('/api/v1/reboot?ticket=a&phase=draining&timeout=0'), /timeout must be 1 to/)
  },

  async 'the cordon of an operator stays, from before the reboot or from within it'(t, { n1, n2 }) {
    await n1.run('cordon', 'n1')
    t.match(await reboot(n1, 'true'), { code: 0, err: /stays cordoned/ })
    t.match((await n1.run('members')).out, /^n1 .*, cordoned/m)
    await n1.run('uncordon', 'n1')
    const command = gate(t)
    const run = reboot(n1, command.script)
    await command.began()
    await n2.run('drain', 'n1')
    command.end()
    t.match(await run, { code: 0, err: /stays cordoned/ })
    t.match(await reboot(n2, 'true', '--wait', '0s'), { code: 75, err: /not run: n1 is drained/ })
    await n1.run('uncordon', 'n1')
  },

  async 'Ctrl-C gives the lock back, before the command and within it'(t, { n1 }) {
    for (const [pause, line] of [
      ['1m', 'drained:'],
      ['0s', 'running:'],
    ] as const) {
      const run = startConstellation([
        'reboot',
        '--http-addr',
        n1.address,
        '--pause',
        pause,
        '--',
        'sleep',
        '50',
      ])
      await until(() => run.err().includes(line))
      run.signal('SIGINT')
      const { code, err } = await run.ended
      t.strictSame([code, err.includes('running:')], [130, pause === '0s'])
      await inService(n1)
      t.has(await stateOf(n1), FREE)
    }
  },

  async 'the lock outlives a restart of the agent, and ends after a boot when checks have passed again'(
    t,
    { n3 },
  ) {
    const service = await web(t, n3)
    t.match(await reboot(n3, 'true', '--reboots'), { code: 0, err: /rebooting: / })
    await n3.stop()
    await n3.start({ boots: false })
    await until(async () => (await stateOf(n3)).holder === 'n3')
    t.match(await reboot(n3, 'true', '--wait', '1s'), { code: 75, err: /not run: n3 holds the reboot lock/ })
    t.has(await stateOf(n3), { phase: 'running' })
    await n3.stop()
    service.hangs = true
    await n3.start()
    await until(async () => (await stateOf(n3)).waitingFor.join() === 'web does not pass yet')
    t.equal(
      (await n3.run('reboot', '--status', '--', 'true')).out,
      'reboot lock: n3\nn3: returning\n  web does not pass yet\n',
    )
    service.hangs = false
    await inService(n3)
    t.has(await stateOf(n3), FREE)
  },

  async 'a long command keeps the lock; a service that it breaks stops the other hosts'(t, { n1, n3 }) {
    const service = await web(t, n3)
    service.hangs = true
    const command = gate(t)
    const run = reboot(n3, command.script, '--timeout', '2s')
    await command.began()
    t.match(await reboot(n1, 'true', '--wait', '2.5s'), {
      code: 75,
      err: /not run: n3 holds the reboot lock/,
    })
    command.end()
    t.match(await run, { code: 1, err: /web does not pass yet; n3 stays drained/ })
    await until(async () => (await stateOf(n1)).waitingFor.join().includes('n3 is not back in service'))
    await until(async () =>
      (await (await fetch(`http://${n3.address}/api/v1/findings`)).text()).includes('reboot-unfinished:n3'),
    )
    await n1.run('uncordon', 'n3')
    await until(async () => (await stateOf(n3)).phase === null)
  },

  async 'a host that stays away loses the lock, and finishes when it comes after all'(t, { n1, n3 }) {
    t.match(await reboot(n3, 'true', '--reboots', '--timeout', '2s'), { code: 0 })
    await n3.stop()
    await until(async () => (await stateOf(n1)).holder === null)
    t.match(await reboot(n1, 'true', '--wait', '0s'), {
      code: 75,
      err: /n3 is away .*forget n3/,
    })
    t.match(await reboot(n1, 'true', '--wait', '0s', '--ignore', 'n3'), { code: 75, err: /no majority/ })
    await n3.start()
    await inService(n3)
  },
}

t.test('three hosts', { timeout: 110_000 }, async (t) => {
  const nodes = await localCluster(t, ['n1', 'n2', 'n3'])
  for (const [sentence, scenario] of Object.entries(SCENARIOS))
    await t.test(sentence, (t) => scenario(t, nodes))
})

t.test('one host finishes its own reboot, once a TTL check has a report from after the boot', async (t) => {
  const { solo } = await localCluster(t, ['solo'])
  await solo.put('/v1/agent/service/register', { Name: 'job', Check: { TTL: '1h', Status: 'passing' } })
  t.match(await reboot(solo, 'true'), { code: 0 })
  t.match(await reboot(solo, 'true', '--reboots'), { code: 0 })
  await solo.stop()
  await solo.start()
  await until(async () => (await stateOf(solo)).waitingFor.join() === 'job does not pass yet')
  await solo.put('/v1/agent/check/pass/service:job')
  await inService(solo)
})

t.test('each of two hosts gets the lock', async (t) => {
  const { a, b } = await localCluster(t, ['a', 'b'])
  await Promise.all(
    [a, b].map(async (node) => {
      const run = await reboot(node, 'true', '--reboots')
      t.match(run, { code: 0, err: /warning: while . is down, nothing can be written/ })
      await node.stop()
      await node.start()
      await inService(node)
    }),
  )
})
