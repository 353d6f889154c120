import { execFile } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { runInProcess } from '../../agent/cli/run.ts'
import { until } from '../../until.ts'
import { Cluster } from '../cluster.ts'
import { RealEngine } from '../docker/engine.ts'
import { shareMounts } from '../pools/site.ts'

export const PATIENT = { within: 120_000 }
const PASSWORD = 'sesame'
const LIMITS = ['nofile', 'nproc'].map((name) => `--default-ulimit=${name}=4096:4096`)

/** Three real agents. n1 and n2 each have a Docker engine; n3 only votes, and takes all commands. */
export async function openSite(t, { hasPools = false } = {}) {
  const flags = ['--iptables=false', '--ip-forward=false', ...LIMITS]
  const engines = { n1: new RealEngine('docker', flags), n2: new RealEngine('docker', flags) }
  t.teardown(() => Promise.all(Object.values(engines).map((engine) => engine.close())))
  const cluster = await Cluster.create(t)
  const dataDir = (node) => join(engines[node].folder, 'projects')
  await cluster.addFounders(['n1', 'n2', 'n3'], (name) => ({
    env: {
      CONSTELLATION_HTTP_SOCKET: join(cluster.folder, `${name}.sock`),
      ...(name in engines && engines[name].projectsEnv(dataDir(name))),
    },
  }))
  if (hasPools) for (const engine of Object.values(engines)) await shareMounts(engine)
  await engines.n1.start()
  await Promise.all([engines.n2.start(), engines.n1.load(), cluster.start()])
  const n3 = cluster.agent('n3')
  await until(async () => (await n3.json('/api/v1/projects')).hosts.length === 2, PATIENT)
  const folder = join(engines.n1.folder, 'desk')
  const env = { CONSTELLATION_HTTP_ADDR: `unix://${n3.dataDir}.sock` }

  /** Returns the path of a file on the user's desk, and writes it if there is a text. */
  const file = (name, text = null) => {
    const path = join(folder, name)
    mkdirSync(dirname(path), { recursive: true })
    if (text !== null) writeFileSync(path, text)
    return path
  }
  /** Runs a command line. Spaces part the words of `line`, and not those of `more`. */
  const cli = async (line, ...more) => {
    const result = await runInProcess([...line.split(' '), ...more], { env })
    return { ...result, text: result.out + result.err }
  }
  /** As `cli`, and returns the output. @throws Error if the command fails */
  const run = async (line, ...more) => {
    const { code, out, text } = await cli(line, ...more)
    if (code !== 0) throw new Error(`${line}: ${text}`)
    return out
  }
  const sh = async (script, ...args) => {
    const variables = { ...env, C: cluster.program, PATH: process.env.PATH, RESTIC_PASSWORD: PASSWORD }
    const options = { cwd: folder, env: variables, maxBuffer: 1 << 26 }
    return (await promisify(execFile)('sh', ['-ec', script, 'sh', ...args], options)).stdout.trim()
  }
  file('password', PASSWORD)
  return {
    ...{ cluster, engines, env, file, cli, run, sh },
    /** Deploys a Compose file, given as an object, on n1. */
    deploy: (name, compose, ...flags) =>
      run(`deploy ${dirname(file(`${name}/compose.yaml`, JSON.stringify(compose)))}`, ...flags),
    /** Adds the target n2. */
    protect: (name, ...flags) =>
      cli(`projects backup ${name} --to n2 --password-file ${file('password')}`, ...flags),
    inside: async (name, service, script) =>
      (await run(`projects exec ${name} ${service} -- sh -ec`, script)).trim(),
  }
}

/** A service of BusyBox without a network. */
export function idle(volumes, more = {}) {
  const plain = {
    image: 'localhost/bb:1',
    command: ['sh', '-c', 'trap "exit 0" TERM; sleep 9999 & wait'],
    network_mode: 'none',
  }
  return { ...plain, healthcheck: { test: ['CMD', 'test', '-d', '/'], interval: '1s' }, volumes, ...more }
}
