/* The secrets of a project appear nowhere but in its containers, and outlast a change of the key and a restore. */

import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { buffer } from 'node:stream/consumers'
import t from 'tap'
import { keyFingerprint } from '../../../../discovery/mesh/handshake/cluster-key.ts'
import { piecesOf, secretsIn } from '../../../real/key-leaks/search.ts'
import { safety } from '../../../safety.ts'
import { until } from '../../../until.ts'
import { Server, whole } from '../../cluster.ts'
import type { Inode } from '../../kernel/file-system.ts'
import type { Program } from '../../kernel/process.ts'
import { configure, said } from '../../operator.ts'
import { APPLICATION } from '../../programs/application.ts'
import { dockerOf } from '../../programs/docker/docker.ts'
import { registryOf } from '../../programs/docker/registry.ts'
import { app, Project } from '../../project.ts'
import { withShop } from '../projects/shop.ts'

const DATA = '/var/lib/constellation'
/** Words between hyphens pass for harmless in the environment of a container, so only the project can tell that they are secret. */
const VALUES = {
  first: 'lemon-otter-quill-raven',
  second: 'maple-heron-vivid-spoon',
  env: 'tulip-bison-amber-flute',
  nextEnv: 'cedar-koala-ivory-wheat',
  envFile: 'olive-gecko-umber-latch',
  caller: 'aspen-moose-coral-drift',
  login: 'birch-llama-ochre-swirl',
  decoy: 'hazel-tapir-mauve-plank',
}
const PIECES = Object.fromEntries(
  Object.entries(VALUES).map(([name, value]) => [name, piecesOf(Buffer.from(value))]),
)
const SECRETS = { password: { external: true } }

const found = (data: string | Buffer): string[] => secretsIn(Buffer.from(data), PIECES).sort()
const contents = (inode: Inode): Buffer =>
  Buffer.concat([inode.content, ...inode.entries.values().map(contents)])
const foundAt = ({ host }: Server, path: string): string[] => found(contents(host.files.find(path, 'stat')))

/** Which of the values the running container has, in its environment and its secret. */
async function inContainer(shop: Project): Promise<string[]> {
  const { env } = shop.instance('web').container.process
  return found(`${Object.values(env)} ${await shop.load('web', '/run/secrets/password')}`)
}

/** Joins a host that runs no projects. */
async function deskOf(n1: Server): Promise<Server> {
  const desk = new Server(n1.host.world, 'desk')
  await desk.must(`join ${/cstjoin\S+/.exec(await n1.must('invite'))}`)
  await whole([n1, desk])
  return desk
}

t.test(
  'no output, log, trace or snapshot has a secret, and a new cluster runs the project again',
  async (t) => {
    await withShop(1, async (shop, [n1], world) => {
      const traces: Buffer[] = []
      const collector = createServer(async (request, response) => {
        traces.push(await buffer(request))
        response.end()
      })
      await once(collector.listen(4318), 'listening')
      const desk = await deskOf(n1)
      const endpoint = `http://${world.hosts.find(({ isVisitor }) => isVisitor)?.address}:4318`
      for (const server of [n1, desk])
        await configure(server, /$/, `\nlog: { level: trace }\ntracing: { endpoint: "${endpoint}" }\n`)
      await whole([n1, desk])
      shop.server = desk
      const file = {
        services: {
          web: app(1, { environment: { A: '$FROM_ENV', B: '$FROM_CALLER' }, secrets: ['password'] }),
        },
        secrets: SECRETS,
      }
      shop.write(file, { '.env': `FROM_ENV=${VALUES.env}` })
      desk.host.writeFile(
        '/root/.docker/config.json',
        JSON.stringify({ auths: { 'docker.io': { auth: btoa(`me:${VALUES.login}`) } } }),
      )
      const deploy = (flags = '') =>
        said(desk, `deploy ${shop.folder}${flags}`, { env: { FROM_CALLER: VALUES.caller } })
      await desk.must('secrets set password', { input: VALUES.first })
      await until(async () => /exit 0$/.test(await deploy(' --dry-run --verbose')))
      t.match(await deploy(), /your login for .*exit 0$/)
      t.strictSame(await inContainer(shop), ['caller', 'env', 'first'])

      const keyIn = (path: string) => keyFingerprint(Buffer.from(desk.host.readFile(path), 'base64'))
      await desk.must('keyring install --generate /root/new.key')
      await desk.must(`keyring use ${keyIn('/root/new.key')}`)
      await until(() => desk.must(`keyring remove ${keyIn('/etc/constellation/cluster.key')}`))
      await desk.must('secrets set password', { input: VALUES.second })
      t.strictSame(
        await inContainer(shop),
        ['caller', 'env', 'second'],
        'the files outlast a change of the key',
      )

      // The decoy is stored unsealed. Wherever it is expected below, the search could have seen a secret.
      await n1.ask('/v1/kv/decoy', { method: 'PUT', body: VALUES.decoy })
      shop.write('services: [$FROM_ENV')
      t.match(await deploy(), /exit [^0]\d*$/)
      for (const words of [
        'projects shop --json',
        'projects history shop',
        'secrets list --json',
        'status --json',
        'doctor',
        'audit --json',
      ])
        await desk.run(words)
      await desk.must('debug --interval 1s --output /root/debug.tar.gz')
      await desk.must('snapshot save /root/snapshot.tgz')
      const answers: string[] = []
      for (const path of [
        ...['feature-state', 'claim'].map((part) => `/v1/kv/constellation/${part}/?recurse`),
        '/api/v1/docker',
        '/api/v1/services',
        '/api/v1/timeline',
        '/metrics',
      ]) {
        const { status, text } = await n1.ask(path)
        t.equal(status, 200, path)
        answers.push(text)
      }
      await until(() => Buffer.concat(traces).includes('api/v1/secrets'), { why: 'the requests are traced' })
      const leaks = {
        outputsAndLogs: found(world.trace.join('\n')),
        answers: found(answers.join()),
        traces: traces.flatMap(found),
        bundle: foundAt(desk, '/root/debug.tar.gz'),
        snapshot: foundAt(desk, '/root/snapshot.tgz'),
        dataOfAnotherHost: foundAt(desk, DATA),
      }
      const none = { outputsAndLogs: [], answers: [], traces: [], bundle: [] }
      if (
        !t.strictSame(
          leaks,
          { ...none, snapshot: ['decoy'], dataOfAnotherHost: ['decoy'] },
          safety('no secret leaks'),
        )
      )
        return
      t.match(
        desk.host.readFile(`${DATA}/audit/audit.jsonl`),
        /"unix:operator".*\/api\/v1\/secrets\/password/,
      )

      const { history } = await shop.detail()
      const next = new Server(world, 'next', { docker: true })
      for (const name of ['new.key', 'snapshot.tgz'])
        next.host.writeFile(`/root/${name}`, desk.host.files.find(`/root/${name}`, 'open').content, 0o600)
      for (const { host } of [n1, desk]) host.powerOff()
      await next.must('init --no-access --projects --node n1')
      t.match(
        await said(next, 'snapshot restore snapshot.tgz'),
        /the files of 1 version of projects, 2 values of secrets.*--old-key-file/,
      )
      t.match(
        await next.must('snapshot restore --old-key-file new.key snapshot.tgz'),
        /secrets +restored +the files of 1 version/,
      )
      const restored = new Project([next])
      t.strictSame((await restored.until('running')).history, history)
      t.strictSame(
        await inContainer(restored),
        ['caller', 'env', 'second'],
        'a cluster with a new key runs it again',
      )
      await next.must('projects rollback shop')
      t.strictSame(await inContainer(restored), ['caller', 'env', 'second'], 'and has its history')
    })
  },
)

/** A health check that prints all that it knows, and fails unless the mode is `production` and /ill is missing. */
const tell: Program = async (_, { env, stdout, files }) => {
  stdout.write(
    `${env.MODE} cannot reach ${env.URL} with ${readFileSync('/run/secrets/password')}, ${env.OF_FILE}`,
  )
  return Number(env.MODE !== 'production' || files.list('/').some(([name]) => name === 'ill'))
}

t.test('the output of checks is masked, during a rollout and after a restart without a quorum', async (t) => {
  await withShop(1, async (shop, [n1], world) => {
    const desk = await deskOf(n1)
    await until(() => n1.must('raft add desk'))
    registryOf(world).push('talker', {
      ...APPLICATION,
      programs: { ...APPLICATION.programs, '/bin/tell': tell },
    })
    const deploy = (MODE: string, part: string, flags = '') => {
      const web = app(1, {
        ...{ image: 'talker', ports: ['80'], secrets: ['password'], env_file: 'app.env' },
        labels: [
          'constellation.enable=true',
          'constellation.check.http=/files/run/secrets/password',
          'constellation.check.interval=1s',
        ],
        environment: { URL: 'db://app@db/shop/$PART', MODE },
        healthcheck: { test: ['CMD', 'tell'], interval: '1s', retries: 1, start_period: '5m' },
      })
      shop.write('', { '.env': `PART=${part}`, 'app.env': `OF_FILE='${VALUES.envFile}'` })
      return shop.deploy({ services: { web }, secrets: SECRETS }, flags)
    }
    await n1.must('secrets set password', { input: VALUES.first })
    await deploy('production', VALUES.env)
    await shop.store('web', '/ill', '')
    await deploy('staging', VALUES.nextEnv, '--detach')
    const docker = dockerOf(n1.host)
    await n1.host.must(['docker', 'pull', '--quiet', 'talker'])
    await docker.ask('POST /containers/create?name=plain', {
      ...{
        Image: 'talker',
        Env: [`DB_PASSWORD=${VALUES.caller}`],
        Labels: { 'constellation.enable': 'true' },
      },
      HostConfig: { PortBindings: { '80/tcp': [{ HostPort: '8080' }] } },
      Healthcheck: {
        Test: ['CMD', 'app', 'exit', '1', '0', `refuses ${VALUES.caller}`],
        Interval: 1e9,
        Retries: 1,
      },
    })
    await docker.ask('POST /containers/plain/start')

    const heard: string[] = []
    const hears = (server: Server, path: string, ...wanted: readonly string[]) =>
      until(
        async () => {
          const { text } = await server.ask(path)
          heard.push(text)
          return found(text).length > 0 || wanted.every((each) => text.includes(each))
        },
        { within: 90_000, why: () => [wanted, heard.at(-1)] },
      )
    // The catalog takes a new status at once, but a new output alone only after a minute.
    const hearsAll = async (server: Server, ofNewVersion: string): Promise<void> => {
      await hears(
        server,
        '/v1/health/state/any?stale',
        'production cannot reach db://app@db/shop/*** with ***, ***',
        'refuses ***',
      )
      await hears(n1, '/v1/agent/checks', ofNewVersion, '200 OK Output: ***')
    }
    await hearsAll(desk, 'Container shop-web-2')
    for (const words of ['status', 'doctor --json', 'projects shop --json']) await desk.run(words)
    for (const path of ['services', 'timeline', 'docker']) heard.push(JSON.stringify(await n1.api(path)))
    if (!t.strictSame(found(heard.join()), [], safety('no output of a check has a secret'))) return

    desk.host.powerOff()
    n1.agent.process?.kill('SIGKILL')
    await hearsAll(n1, 'staging cannot reach db://app@db/shop/*** with ***, ***')
    t.strictSame(
      [found(heard.join()), found(world.trace.join()), foundAt(n1, DATA), foundAt(desk, DATA)],
      [[], [], [], []],
      safety('nor has a log or a data_dir, also after a restart without a quorum'),
    )
  })
})
