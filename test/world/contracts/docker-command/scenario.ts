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
import { dockerOf } from '../../programs/docker/docker.ts'
import { BUSYBOX } from '../../programs/tools/busybox.ts'
import { simulate } from '../../simulate.ts'

const IMAGE = 'localhost/bb:1'
const SCRIPT = 'echo one; echo two; sleep 600'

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
    // The real command sends variables and binds in an order that differs from run to run.
    const variables = Config.Env.filter((each) => each.startsWith('OTEL')).sort()
    return [
      State.Status,
      RestartCount,
      Config.Labels,
      variables,
      Binds?.toSorted(),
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
    await docker('rename web former'),
    await docker('run --detach --name web', ...args),
    await docker('rm former'),
    await docker('restart web'),
    await inspect(),
    await docker('rm --force web'),
    await docker('container inspect web'),
    /^sha256:/.test(JSON.parse(await docker(`image inspect ${IMAGE}`))[0].Id),
    await docker('image inspect localhost/absent:1'),
    ...(await byHand(docker)),
  ]
}

/** What the users of the tester of the data type. The container's name is not hexadecimal, or `inspect` could take it for the start of a network's id. */
async function byHand(
  docker: (line: string, ...more: readonly string[]) => Promise<string>,
): Promise<unknown[]> {
  const status = (): Promise<string> =>
    docker('inspect -f', '{{.Config.Image}} {{.State.Status}} {{.State.ExitCode}}', 'store')
  const count = async (line: string): Promise<number> => (await docker(line)).match(/\w+/g)?.length ?? 0
  const run =
    'run -d --name store --label a=b --network none --stop-signal KILL -v used:/data localhost/other:2 sh -c'
  return [
    await docker(`tag ${IMAGE} localhost/other:2`),
    ...(await Array.fromAsync(['used', 'unused'], (name) => docker(`volume create ${name}`))),
    await docker(run, "trap 'exit 3' USR1; touch /data/ready; sleep 1d & wait"),
    await until(async () => (await docker('exec store ls /data')) === 'ready'),
    [await count('ps -q -f label=a=b'), await count('ps -q -f label=a=b --filter label=c=d')],
    await docker('update --restart no store'),
    await docker('create --name holder --volumes-from store localhost/other:2 true'),
    [await count('ps -aq -f volume=used'), await docker('rm holder')],
    await docker('kill -s USR1 store'),
    await until(async () => (await status()) === 'localhost/other:2 exited 3'),
    [await count('ps -q -f volume=used'), await count('ps -aq -f volume=used')],
    await docker('volume prune -f').then(() => docker('volume ls -q --filter name=used')),
    await docker('system prune -f --volumes').then(() => docker('volume ls -q')),
    await status(),
    await docker('rmi localhost/other:2').then(() => docker('image inspect localhost/other:2')),
    await docker('system prune -af --volumes').then(() => docker(`image inspect ${IMAGE}`)),
  ]
}

t.setTimeout(300_000)
t.test('the forms of --traefik and of users', { timeout: 290_000 }, async (t) => {
  // Some machines let no process raise its limits to those that the engine gives by default.
  const limits = ['nofile', 'nproc'].map((name) => `--default-ulimit=${name}=1024:1024`)
  const engine = new RealEngine('docker', ['--iptables=false', ...limits])
  t.teardown(() => engine.close())
  await engine.start()
  await engine.load()
  const real = await observe(engine.socket, t.testdir())
  await simulate(async (world) => {
    const { host } = new Server(world, 'n1', { docker: true })
    dockerOf(host).addImage(IMAGE, BUSYBOX)
    host.makeFolder('/srv/contract')
    await until(() => dockerOf(host).ask('GET /version'))
    const fake = await host.call(() => observe('/run/docker.sock', '/srv/contract'))
    // The difference of the whole lists would hide the one that counts among keys in another order.
    for (const [index, seen] of real.entries())
      t.strictSame(fake[index], seen, `observation ${index}: ${JSON.stringify(seen).slice(0, 100)}`)
  })
})
