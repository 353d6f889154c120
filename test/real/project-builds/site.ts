import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import type { Test } from 'tap'
import { runInProcess } from '../../agent/cli/run.ts'
import { until } from '../../until.ts'
import { Cluster } from '../cluster.ts'
import { RealEngine } from '../docker/engine.ts'
import { LOGIN, REGISTRY, Registry } from '../project-images/registry.ts'

export const PATIENT = { within: 60_000 }
/** Only the registry has it, and only the caller has the login. */
export const BASE = `${REGISTRY}/base:1`

/** Two hosts and a caller, each with an engine. The caller asks n1 over a unix socket, so only the hosts use the network. */
export async function openSite(t: Test) {
  const open = (): RealEngine => new RealEngine('docker', ['--iptables=false', '--ip-forward=false'])
  const engines = { n1: open(), n2: open(), caller: open() }
  for (const engine of Object.values(engines)) {
    t.teardown(() => engine.close())
    await engine.start()
  }
  const cluster = await Cluster.create(t)
  await cluster.addFounders(['n1', 'n2'], (name) => ({
    env: {
      CONSTELLATION_HTTP_SOCKET: join(cluster.folder, `${name}.sock`),
      ...engines[name as 'n1'].projectsEnv(),
    },
  }))
  const home = engines.caller.folder
  const folder = join(home, 'shop')
  const write = (path: string, content: string | Buffer): void => {
    mkdirSync(dirname(join(folder, path)), { recursive: true })
    writeFileSync(join(folder, path), content)
  }
  write(
    '../config/config.json',
    JSON.stringify({ auths: { [REGISTRY]: { auth: btoa(`${LOGIN.username}:${LOGIN.password}`) } } }),
  )
  let sent = 0
  const counter = createServer((client) => {
    const agent = connect(join(cluster.folder, 'n1.sock'))
    client.on('data', ({ length }) => {
      sent += length
    })
    client
      .on('error', () => agent.destroy())
      .pipe(agent)
      .on('error', () => client.destroy())
      .pipe(client)
  }).listen(join(home, 'api.sock'))
  await once(counter, 'listening')
  t.teardown(() => counter.close())
  const env = {
    PATH: String(process.env.PATH),
    DOCKER_CONFIG: join(home, 'config'),
    DOCKER_HOST: `unix://${engines.caller.socket}`,
    CONSTELLATION_HTTP_ADDR: `unix://${join(home, 'api.sock')}`,
    TOKEN: 'very-secret-token',
  }
  const docker = async (on: keyof typeof engines, ...args: string[]): Promise<string> =>
    (
      await promisify(execFile)('docker', args, {
        env: { ...env, DOCKER_HOST: `unix://${engines[on].socket}` },
      })
    ).stdout.trim()
  const registry = new Registry(join(home, 'registry'))
  t.teardown(() => registry.stop())
  await Promise.all([registry.start(), engines.caller.load(), cluster.start()])
  await docker('caller', 'tag', 'localhost/bb:1', BASE)
  await docker('caller', 'push', BASE)
  await until(
    async () => (await cluster.agent('n1').json<{ hosts: string[] }>('/api/v1/projects')).hosts.length === 2,
    PATIENT,
  )
  const onNetwork = (): number => Number(/lo:\s*(\d+)/.exec(readFileSync('/proc/net/dev', 'utf8'))?.[1])
  /** Also counts all bytes from the caller, and all between the hosts and from the registry. */
  const deploy = async (flags: string, variables: Record<string, string> = {}) => {
    const before = { sent, network: onNetwork() }
    const result = await runInProcess(['deploy', folder, '--verbose', ...flags.split(' ').filter(Boolean)], {
      env: { ...env, ...variables },
    })
    return { ...result, fromCaller: sent - before.sent, betweenHosts: onNetwork() - before.network }
  }
  return { cluster, folder, env, write, docker, deploy }
}
