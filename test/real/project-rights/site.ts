import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Test } from 'tap'
import { REQUESTS_HEADER, REQUESTS_PATH } from '../../../providers/traefik/targets/own-objects.ts'
import { runInProcess } from '../../agent/cli/run.ts'
import { until } from '../../until.ts'
import { startTraefik, visit } from '../certificates/http-01/traefik.ts'
import { Cluster } from '../cluster.ts'
import { RealEngine } from '../docker/engine.ts'
import { Repository, serveGitOverHttp } from '../files/git-server.ts'
import { shareMounts } from '../pools/site.ts'
import { HIDDEN, type Names, OWN, SPLIT } from './calls.ts'

export const PATIENT = { within: 90_000 }
export const BUSYBOX = { image: 'localhost/bb:1', stop_signal: 'SIGKILL' }

const VOLUME = `${SPLIT.project}_files`
const IDLE = { ...BUSYBOX, command: 'sleep 9999', network_mode: 'none' }
const SPLIT_COMPOSE = {
  name: SPLIT.project,
  services: {
    [SPLIT.service]: { ...IDLE, volumes: ['files:/files'] },
    zebradb: { ...IDLE, volumes: [`${SPLIT.word}:/data`] },
  },
  volumes: { files: { name: VOLUME }, [SPLIT.word]: {} },
  'x-constellation': { services: { [SPLIT.service]: { on: 'n1' }, zebradb: { on: 'n1', standby: 'n2' } } },
}

/** A web server with a log, a secret and data, and a job that fails. It mounts the folder `shared`, and a volume of the split project. */
function composeOf({ word, service, job, secret }: Names, port: number, shared: string): object {
  return {
    services: {
      [service]: {
        ...BUSYBOX,
        command: ['sh', '-c', `echo log of ${word}; echo ${word} >/data/${word}; exec httpd -f -h /data`],
        ports: [`${port}:80`],
        volumes: ['./data:/data', `${shared}:/shared`, 'files:/files'],
        secrets: [secret],
      },
      [job]: { ...BUSYBOX, command: ['sh', '-c', `echo job of ${word}; exit 3`], network_mode: 'none' },
    },
    volumes: { files: { name: VOLUME, external: true } },
    secrets: { [secret]: { external: true } },
    'x-constellation': { services: { [job]: { schedule: '0 0 1 1 *' } } },
  }
}

/**
 * Starts two agents with access control. n1 has the containers and Traefik, and n2 has a standby and takes all commands.
 * The hidden project has the port and the domain that version 1 of `shop` had.
 */
export async function openSite(t: Test) {
  const engines = { n1: new RealEngine('docker'), n2: new RealEngine('docker') }
  const engine = engines.n1
  t.teardown(() => Promise.all(Object.values(engines).map((each) => each.close())))
  const cluster = await Cluster.create(t)
  await cluster.addFounders(['n1', 'n2'], (name) => ({
    env: {
      CONSTELLATION_HTTP_SOCKET: join(cluster.folder, `${name}.sock`),
      CONSTELLATION_PROVIDERS_REACH_TUNNELS: 'true',
      ...engines[name].projectsEnv(),
    },
  }))
  for (const each of Object.values(engines)) {
    await shareMounts(each)
    await each.start()
    await each.load()
  }
  await cluster.start()
  const [n1, n2] = [cluster.agent('n1'), cluster.agent('n2')]
  await until(async () => (await n2.json<{ hosts: [] }>('/api/v1/projects')).hosts.length > 1, PATIENT)

  /** Runs a command as root, and returns its output. */
  const root = async (line: string, { input = '' } = {}): Promise<string> => {
    const env = { CONSTELLATION_HTTP_ADDR: `unix://${n2.dataDir}.sock` }
    const result = await runInProcess(line.trim().split(' '), { env, input })
    if (result.code !== 0) throw new Error(`${line}: ${result.code} ${result.out}${result.err}`)
    return result.out.trim()
  }
  const shows = (line: string, pattern: RegExp) =>
    until(async () => pattern.test(await root(line)) || sleep(300, false), {
      ...PATIENT,
      why: () => root(line),
    })
  const deploy = (name: string, compose: object, flags = ''): Promise<string> => {
    const folder = join(engine.folder, name)
    mkdirSync(folder, { recursive: true })
    writeFileSync(join(folder, 'compose.yaml'), JSON.stringify(compose))
    return root(`deploy ${folder} --yes --on n1 ${flags}`)
  }
  const tokenFor = async (level: string): Promise<string> => {
    await root(`access policy create ${level} --rules -`, { input: `project "shop" { policy = "${level}" }` })
    return root(`access token create --policy ${level}`)
  }
  const tokens = {
    read: await tokenFor('read'),
    operate: await tokenFor('operate'),
    operator: await root('access enable'),
  }
  const ofTraefik = await root('access token create --policy builtin/traefik')
  const origin = `http://127.0.0.1:${n1.ports.http}`
  const headers = [
    `X-Consul-Token=${ofTraefik}`,
    `X-Constellation-Certificates=${readFileSync(join(n1.dataDir, 'certificates.secret'), 'utf8').trim()}`,
    `${REQUESTS_HEADER}=web websecure`,
  ]
  await root('settings set projects.requests true')
  await startTraefik(t, `${origin}/api/v1/traefik?wait=4s`, {
    flags: [
      ...['--experimental.otlpLogs=true', '--accessLog.format=json'],
      `--accessLog.otlp.http.endpoint=${origin}${REQUESTS_PATH}`,
      ...headers.flatMap((each) => [
        `--providers.http.headers.${each}`,
        `--accessLog.otlp.http.headers.${each}`,
      ]),
    ],
    timeoutMs: 900_000,
  })

  const git = await serveGitOverHttp(join(engine.folder, 'git'))
  t.teardown(() => git.stop())
  const bare = new Repository(join(engine.folder, 'git', `${SPLIT.word}.git`), '--bare')
  const work = new Repository(join(engine.folder, 'work'))
  const push = (compose: object): void => {
    work.commit({ 'compose.yaml': JSON.stringify(compose) })
    work.git('push', '--quiet', bare.folder, 'main')
  }
  push(SPLIT_COMPOSE)
  await root(`files add ${SPLIT.project} ${git.url(`${SPLIT.word}.git`)} --every 5s`)
  await root(`deploy --from ${SPLIT.project} --yes`)

  const [shared, password] = [join(engine.folder, 'shared'), join(engine.folder, 'password')]
  mkdirSync(shared)
  writeFileSync(password, 'sesame')
  for (const { secret, word } of [OWN, HIDDEN])
    await root(`secrets set ${secret}`, { input: `secret of ${word}` })
  await deploy('shop', composeOf(OWN, 8080, shared), '--domain old.test')
  await deploy('shop', composeOf(OWN, 8081, shared), `--remove-domain old.test --domain ${OWN.word}.test`)
  await deploy(
    HIDDEN.project,
    composeOf(HIDDEN, 8080, shared),
    `--domain old.test --domain ${HIDDEN.word}.test --adopt n1`,
  )
  await Promise.all(
    [OWN, HIDDEN].map(async ({ project, word, job }) => {
      mkdirSync(`${engine.folder}/backups-${word}`)
      await root(
        `projects backup ${project} --to ${engine.folder}/backups-${word} --password-file ${password}`,
      )
      await n2.json(`/api/v1/projects/${project}/jobs/${job}/runs?token=${tokens.operator}`, {
        method: 'POST',
      })
      await shows(`projects jobs ${project}`, /failed/)
      await until(async () => (await visit(`http://${word}.test/${word}`)).startsWith('200'), PATIENT)
      await shows(`projects requests ${project}`, new RegExp(`/${word}`))
    }),
  )
  return { engine, n1, n2, tokens, root, shows, deploy, push }
}
