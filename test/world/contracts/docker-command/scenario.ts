import type Docker from 'dockerode'
import t from 'tap'
import { runProgram } from '../../../../agent/cli/setup/program.ts'
import { accessLogArguments } from '../../../../agent/features/traefik/setup/access-log.ts'
import { runArguments } from '../../../../agent/features/traefik/setup/container.ts'
import { TraefikFolder } from '../../../../agent/features/traefik/setup/folder.ts'
import { REQUESTS_HEADER } from '../../../../providers/traefik/targets/own-objects.ts'
import { RealEngine } from '../../../real/docker/engine.ts'
import { until } from '../../../until.ts'
import { Server } from '../../cluster.ts'
import type { Program } from '../../kernel/process.ts'
import { dockerOf } from '../../programs/docker/docker.ts'
import { simulate } from '../../simulate.ts'

const IMAGE = 'localhost/bb:1'
const SCRIPT = 'echo one; echo two; exec sleep 600'
/** Stands for BusyBox's shell, which ends at once for any script but that one. */
const SHELL: Program = async ([, script], { stdout }) => {
  stdout.write('one\ntwo\n')
  return script === SCRIPT ? new Promise(() => {}) : 0
}

/** Leads a container with the arguments of Traefik's through its life, and returns what the product reads on the way. */
async function observe(socket: string, folder: string): Promise<unknown[]> {
  const docker = (line: string, ...more: readonly string[]): Promise<string> =>
    runProgram(['docker', '--host', `unix://${socket}`, ...line.split(' '), ...more], String).then(
      ({ out }) => out.replaceAll(folder, 'FOLDER').replace(/^[\da-f]{64}$/, 'ID'),
      ({ message }) => `failed: ${/No such \w+|already in use/.exec(message) ?? message}`,
    )
  const inspect = async (): Promise<unknown> => {
    const [{ State, Config, HostConfig, RestartCount }]: [Docker.ContainerInspectInfo] = JSON.parse(
      await docker('container inspect web'),
    )
    const { Binds, NetworkMode, RestartPolicy, LogConfig } = HostConfig
    const variables = Config.Env.filter((each) => each.startsWith('OTEL'))
    return [
      State.Status,
      RestartCount,
      Config.Labels,
      variables,
      Binds,
      NetworkMode,
      RestartPolicy,
      LogConfig,
    ]
  }
  const usual = runArguments(await TraefikFolder.read(folder), IMAGE).slice(0, -1)
  const args = [
    ...accessLogArguments(REQUESTS_HEADER),
    ...usual,
    '--stop-timeout',
    '1',
    IMAGE,
    'sh',
    '-c',
    SCRIPT,
  ]
  return [
    await docker(`run --rm --network none --cap-drop ALL --entrypoint sh ${IMAGE} -c`, 'echo one; echo two'),
    await docker('ps --all --format {{.Names}}'),
    await docker('run --detach --name web', ...args),
    await docker('run --detach --name web', ...args),
    await inspect(),
    await until(async () => (await docker('logs --tail 1 web')) === 'two'),
    await docker('update --restart always web'),
    await docker('stop web'),
    await inspect(),
    await docker('ps --all --format {{.Names}}'),
    await docker('restart web'),
    await inspect(),
    await docker('rm --force web'),
    await docker('container inspect web'),
    /^sha256:/.test(JSON.parse(await docker(`image inspect ${IMAGE}`))[0].Id),
    await docker('image inspect localhost/absent:1'),
  ]
}

t.setTimeout(300_000)
t.test('the forms with which --traefik runs its container', { timeout: 290_000 }, async (t) => {
  // Some machines let no process raise its limits to those that the engine gives by default.
  const limits = ['nofile', 'nproc'].map((name) => `--default-ulimit=${name}=1024:1024`)
  const engine = new RealEngine('docker', ['--iptables=false', ...limits])
  t.teardown(() => engine.close())
  await engine.start()
  await engine.load()
  const real = await observe(engine.socket, t.testdir())
  await simulate(async (world) => {
    const { host } = new Server(world, 'n1', { docker: true })
    dockerOf(host).addImage(IMAGE, { programs: { '/bin/sh': SHELL } })
    host.makeFolder('/srv/contract')
    await until(() => dockerOf(host).ask('GET /version'))
    t.strictSame(await host.call(() => observe('/run/docker.sock', '/srv/contract')), real)
  })
})
