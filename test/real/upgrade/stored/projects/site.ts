import { execFile } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import type { Test } from 'tap'
import { until } from '../../../../until.ts'
import { Cluster } from '../../../cluster.ts'
import { RealEngine } from '../../../docker/engine.ts'
import { shareMounts } from '../../../pools/site.ts'
import { unpack } from '../../old-release.ts'
import { projectHostEnv } from '../features.ts'
import { NO_PUBLIC_ADDRESS } from '../host.ts'
import { BACKED_UP, TRANSIENT } from './store.ts'

export const PATIENCE = { within: 90_000 }
export const NODES = ['n1', 'n2'] as const

/** Two hosts, each with an engine, whose program is that of an earlier commit until they are upgraded. It needs namespaces of its own. */
export class OldSite {
  readonly cluster: Cluster
  readonly engines = Object.fromEntries(
    NODES.map((node) => [node, new RealEngine('docker', ['--iptables=false', '--ip-forward=false'])]),
  )
  readonly #launcher: string

  private constructor(cluster: Cluster) {
    this.cluster = cluster
    this.#launcher = join(cluster.folder, 'launcher')
  }

  static async start(t: Test, commit: string): Promise<OldSite> {
    const site = new OldSite(await Cluster.create(t))
    const { cluster, engines } = site
    for (const engine of Object.values(engines)) {
      t.teardown(() => engine.close())
      await shareMounts(engine)
    }
    for (const engine of Object.values(engines)) {
      await engine.start()
      await engine.load()
    }
    const old = process.env.TEST_OLD_EXECUTABLE ?? (await buildOld(commit, join(cluster.folder, 'old')))
    // n1 is the only voter, so a busy machine causes no election.
    for (const node of NODES)
      await cluster.add(node, {
        env: {
          ...NO_PUBLIC_ADDRESS,
          ...projectHostEnv(engines[node], join(cluster.folder, `${node}.sock`)),
          CONSTELLATION_PROVIDERS_TRAEFIK: 'true',
        },
        bootstrapExpect: node === 'n1' ? 1 : null,
        program: site.#launcher,
      })
    await site.#run(old)
    return site
  }

  /** Restarts both agents with today's program. */
  async upgrade(): Promise<void> {
    await Promise.all(this.cluster.agents.map((agent) => agent.stop()))
    await this.#run(this.cluster.program)
  }

  /** Runs a command of the installed release on n1, and returns what it prints. Spaces part its words. */
  async run(line: string): Promise<string> {
    const env = { PATH: process.env.PATH, CONSTELLATION_HTTP_ADDR: `unix://${this.cluster.folder}/n1.sock` }
    const running = promisify(execFile)(this.#launcher, line.split(' '), { env })
    running.child.stdin?.end()
    const { stdout } = await running.catch((error) => {
      throw new Error(`${line}: ${error.stdout}${error.stderr}`)
    })
    return stdout
  }

  async docker(node: string, ...args: readonly string[]): Promise<string> {
    const address = `unix://${this.engines[node].socket}`
    return (await promisify(execFile)('docker', ['-H', address, ...args])).stdout.trim()
  }

  /** Writes a file of the user, and returns its path. */
  file(name: string, text: string): string {
    const path = join(this.cluster.folder, name)
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, text)
    return path
  }

  /** Returns the records about projects by their keys, without the sealed values. */
  async records(): Promise<Record<string, unknown>> {
    const lists = await Promise.all(
      [BACKED_UP, TRANSIENT].map((prefix) =>
        this.cluster.agent('n1').json<{ Key: string; Value: string }[]>(`/v1/kv/${prefix}?recurse`),
      ),
    )
    const texts = lists.flat().map(({ Key, Value }) => [Key, Buffer.from(Value ?? '', 'base64').toString()])
    return Object.fromEntries(
      texts.map(([key, text]) => [key, text.startsWith('{') ? JSON.parse(text) : text]),
    )
  }

  async #run(program: string): Promise<void> {
    writeFileSync(this.#launcher, `#!/bin/sh\nexec '${program}' "$@"\n`, { mode: 0o700 })
    await this.cluster.start()
    const hosts = async () =>
      (await this.cluster.agent('n1').json<{ hosts: string[] }>('/api/v1/projects')).hosts
    await until(async () => (await hosts()).length === NODES.length, PATIENCE)
  }
}

/** Builds the executable of a commit in a new folder, and returns its path. The helper containers run it too, as they do for users. */
async function buildOld(commit: string, folder: string): Promise<string> {
  mkdirSync(folder)
  unpack(commit, folder, 'ours')
  const options = { cwd: folder, env: { PATH: process.env.PATH } }
  await promisify(execFile)(process.execPath, ['scripts/build.ts'], options)
  return join(folder, 'dist/constellation')
}
