import { exec } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { Test } from 'tap'
import type { ProjectDetail } from '../../../agent/features/projects/api/answers.ts'
import { until } from '../../until.ts'
import { Cluster } from '../cluster.ts'
import { RealEngine } from '../docker/engine.ts'
import { shareMounts } from '../pools/site.ts'
import { Host } from '../rehearsal/host.ts'
import { projectHostEnv } from '../upgrade/stored/features.ts'

export const PATIENCE = { within: 90_000 }
const SLEEPER = {
  image: 'localhost/bb:1',
  command: ['sleep', '9999'],
  stop_signal: 'SIGKILL',
  network_mode: 'none',
}

/** Hosts with an engine each, and a user on n1 whose home folder the agents cannot see, as under `ProtectHome`. */
export class HomeSite {
  readonly cluster: Cluster
  readonly engines: Readonly<Record<string, RealEngine>>
  readonly home: string

  private constructor(cluster: Cluster, nodes: readonly string[]) {
    this.cluster = cluster
    this.engines = Object.fromEntries(
      nodes.map((node) => [node, new RealEngine('docker', ['--iptables=false', '--ip-forward=false'])]),
    )
    this.home = join(this.engines.n1.folder, 'home')
  }

  static async start(t: Test, nodes: readonly string[]): Promise<HomeSite> {
    const site = new HomeSite(await Cluster.create(t), nodes)
    const { cluster, engines, home } = site
    mkdirSync(home, { recursive: true })
    for (const engine of Object.values(engines)) {
      t.teardown(() => engine.close())
      await shareMounts(engine)
    }
    await Promise.all(Object.values(engines).map((engine) => engine.start().then(() => engine.load())))
    const program = join(cluster.folder, 'launcher')
    const hiding = `mount -t tmpfs none ${home}; exec ${cluster.program} "$@"`
    writeFileSync(program, `#!/bin/sh\nexec unshare -m --propagation slave sh -ec '${hiding}' - "$@"\n`, {
      mode: 0o700,
    })
    for (const node of nodes) {
      const env = projectHostEnv(engines[node], join(cluster.folder, `${node}.sock`))
      await cluster.add(node, { env, bootstrapExpect: node === 'n1' ? 1 : null, program })
    }
    await cluster.start()
    const hosts = async () => (await cluster.agent('n1').json<{ hosts: string[] }>('/api/v1/projects')).hosts
    await until(async () => (await hosts()).length === nodes.length, PATIENCE)
    return site
  }

  /** Runs a script in the home folder against the engine of a host, and returns what it prints. */
  async sh(script: string, node = 'n1'): Promise<string> {
    const env = { ...process.env, DOCKER_HOST: `unix://${this.engines[node].socket}` }
    return (
      await promisify(exec)(`set -e; ${script.replaceAll('sudo ', '')}`, { cwd: this.home, env })
    ).stdout.trim()
  }

  /** Writes the Compose file of a folder, whose one service has these mounts. */
  compose(folder: string, ...volumes: readonly string[]): void {
    const named = volumes.flatMap((line) => /^\w+(?=:)/.exec(line) ?? []).map((name) => [name, {}])
    const file = { services: { app: { ...SLEEPER, volumes } }, volumes: Object.fromEntries(named) }
    mkdirSync(join(this.home, folder), { recursive: true })
    writeFileSync(join(this.home, folder, 'compose.yaml'), JSON.stringify(file))
  }

  /** Runs a command line on n1, in which `~` is the home folder. `text` is all that it has printed. */
  async attempt(line: string): Promise<{ readonly code: number; readonly text: string }> {
    const { code, out, err } = await new Host(this.cluster.agent('n1'), '').attempt(
      line.replace('~', this.home),
    )
    return { code, text: out + err }
  }

  /** @throws Error if the command fails */
  async run(line: string): Promise<string> {
    const { code, text } = await this.attempt(line)
    if (code !== 0) throw new Error(`${line}: ${text}`)
    return text
  }

  /** Runs a script in the running container of a project. */
  inside(project: string, script: string, node = 'n1'): Promise<string> {
    return this.sh(
      `docker exec $(docker ps -qf label=constellation.project=${project}) busybox sh -ec '${script}'`,
      node,
    )
  }

  detail(project: string): Promise<ProjectDetail> {
    return this.cluster.agent('n1').json<ProjectDetail>(`/api/v1/projects/${project}`)
  }
}
