import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { ContainerInfo } from 'dockerode'
import type { Test } from 'tap'
import { runInProcess } from '../../agent/cli/run.ts'
import { until } from '../../until.ts'
import { Cluster } from '../cluster.ts'
import { RealEngine } from '../docker/engine.ts'

export const PATIENT = { within: 60_000 }
const COMPOSE = `x-both: &both
  image: localhost/bb:1
  stop_signal: SIGKILL
  restart: always
  healthcheck: { test: [CMD, test, "!", -f, /tmp/sick], interval: 1s }
services:
  db:
    <<: *both
    command: httpd -f -h /data
    volumes: ["./data:/data", /unnamed, "named:/named"]
    ports: ["8080:80"]
    networks: { default: { aliases: [store] }, back: }
    labels: [traefik.enable=true]
    environment: { A: file, B: file }
    secrets: [password]
  app: { <<: *both, command: sleep 9999, depends_on: [db] }
networks: { back: }
volumes: { named: }
secrets: { password: { file: ./password } }
`

interface Shell {
  readonly child: ChildProcessWithoutNullStreams
  /** Resolves with all that it has printed. */
  readonly ended: Promise<string>
  shows(pattern: RegExp): Promise<RegExpExecArray>
}

/** Deploys the project `shop` on n1 of two agents. All commands ask n2. */
export async function openShop(t: Test) {
  const engine = new RealEngine('docker')
  t.teardown(() => engine.close())
  const cluster = await Cluster.create(t)
  await cluster.addFounders(['n1', 'n2'], (name) => ({
    env: {
      CONSTELLATION_HTTP_SOCKET: join(cluster.folder, `${name}.sock`),
      ...(name === 'n1' && engine.projectsEnv()),
    },
  }))
  await Promise.all([engine.start().then(() => engine.load()), cluster.start()])
  const [n1, n2] = [cluster.agent('n1'), cluster.agent('n2')]
  const folder = join(engine.folder, 'shop')
  mkdirSync(folder)
  writeFileSync(join(folder, 'compose.yaml'), COMPOSE)
  writeFileSync(join(folder, 'password'), 'sesame')
  const env = { CONSTELLATION_HTTP_ADDR: `unix://${n2.dataDir}.sock` }
  /** Runs a command line in this process. `script` becomes its command. */
  const cli = (line: string, script?: string, input: string | Buffer = '') =>
    runInProcess([...line.split(' '), ...(script ? ['--', 'sh', '-c', script] : [])], { env, input })
  /** Starts a shell in the user's folder. `$C` is the program. */
  const shell = (script: string): Shell => {
    const variables = {
      ...env,
      C: cluster.program,
      PATH: process.env.PATH,
      DOCKER_HOST: `unix://${engine.socket}`,
    }
    const child = spawn('sh', ['-c', `exec 2>&1; ${script}`], {
      cwd: folder,
      env: variables,
      timeout: 120_000,
    })
    let text = ''
    child.stdout.on('data', (chunk: Buffer) => {
      text += chunk
    })
    const ended = once(child, 'close').then(() => text)
    return {
      child,
      ended,
      shows: (pattern) => until(() => pattern.exec(text), { ...PATIENT, why: () => text }),
    }
  }
  const oneOffs = async (): Promise<ContainerInfo[]> =>
    ((await engine.ask('GET /containers/json?all=true')) as ContainerInfo[]).filter(({ Names }) =>
      Names[0]?.includes('-run-'),
    )
  await until(
    async () => (await n2.json<{ hosts: string[] }>('/api/v1/projects')).hosts.length === 1,
    PATIENT,
  )
  const { code, out, err } = await cli(`deploy ${folder}`)
  if (code !== 0) throw new Error(out + err)
  return { engine, n1, n2, folder, cli, shell, oneOffs }
}
