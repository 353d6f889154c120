import { createReadStream, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import t from 'tap'
import { dockerClient } from '../../../../discovery/health/probes/docker-client.ts'
import { authOf } from '../../../../providers/projects/images/registry-answer.ts'
import { RealEngine } from '../../../real/docker/engine.ts'
import { writeImage } from '../../../real/docker/image.ts'
import { HOST_ADDRESS } from '../../../real/docker/own-namespace.ts'
import { LOGIN, REGISTRY, Registry } from '../../../real/project-images/registry.ts'
import { until } from '../../../until.ts'
import type { World } from '../../kernel/world.ts'
import { SOCKET } from '../../programs/docker/daemon.ts'
import { installDocker } from '../../programs/docker/docker.ts'
import { registryOf } from '../../programs/docker/registry.ts'
import { Systemd } from '../../programs/systemd.ts'
import { simulate } from '../../simulate.ts'
import { CONTAINERS, RESTARTS } from './containers.ts'
import { FILES } from './files.ts'
import { IMAGES } from './images.ts'
import { NETWORKS } from './networks.ts'
import { IMITATED } from './scripts.ts'
import { IMAGE, type Setting, Subject } from './subject.ts'

/** Each returns what it has seen of an engine. They share the real one, so they use names of their own. */
export type Observations = Readonly<Record<string, (subject: Subject) => Promise<unknown>>>

const flags = ['--iptables=false', '--live-restore=false']
const real = new RealEngine('docker', flags)
const registry = new Registry(join(real.folder, 'registry'))
t.teardown(() => Promise.all([registry.stop(), real.close()]))
await Promise.all([real.start().then(() => real.load()), registry.start()])

function realSetting(): Setting {
  const repository = `${REGISTRY}/web`
  const folder = mkdtempSync(join(real.folder, 'host-'))
  return {
    ...{ socket: real.socket, folder, address: HOST_ADDRESS, repository, login: LOGIN },
    async publish(word) {
      const docker = await dockerClient({ path: real.socket })
      const source = mkdtempSync(join(folder, 'image-'))
      mkdirSync(join(source, 'root', word), { recursive: true })
      const file = createReadStream(writeImage(source))
      const former = await docker
        .getImage(`${repository}:1`)
        .inspect()
        .catch(() => null)
      await text(await docker.importImage(file, { repo: repository, tag: '1', changes: `ENV WORD=${word}` }))
      const image = docker.getImage(`${repository}:1`)
      await text(await image.push({ authconfig: authOf(LOGIN) as never }))
      await docker.getImage((await image.inspect()).Id).remove({ force: true })
      if (former !== null) await docker.getImage(former.Id).tag({ repo: repository, tag: '1' })
    },
    async restart(signal, isLive) {
      flags[1] = `--live-restore=${isLive}`
      const pid = Number(readFileSync(join(real.folder, 'pid'), 'utf8'))
      process.kill(pid, signal)
      await until(() => !existsSync(`/proc/${pid}`))
      // The daemon's own containerd dies with it, and would pass for alive until somebody has reaped it.
      rmSync(join(real.folder, 'exec/containerd/containerd.pid'), { force: true })
      await real.start()
    },
  }
}

/** Observes from a process on a new host with the engine. */
function observeIn(world: World, observe: Observations[string]): Promise<unknown> {
  const host = world.addHost('n1')
  const docker = installDocker(host, new Systemd(host))
  host.boot()
  host.makeFolder('/srv/contract')
  docker.addImage(IMAGE, IMITATED)
  const setting: Setting = {
    ...{ socket: SOCKET, folder: '/srv/contract', address: host.address, repository: 'web', login: null },
    publish: async (word) =>
      registryOf(world).push('web:1', {
        ...IMITATED,
        folders: { [`/${word}`]: {} },
        config: { Env: [`WORD=${word}`] },
      }),
    async restart(signal, isLive) {
      docker.setLiveRestore(isLive)
      if (signal === 'SIGKILL') docker.crash()
      else await host.must(['systemctl', 'restart', 'docker'])
      await until(() => docker.ask('GET /_ping'))
    },
  }
  return host.call(() => observe(new Subject(setting)))
}

for (const [name, observe] of Object.entries({
  ...RESTARTS,
  ...CONTAINERS,
  ...FILES,
  ...NETWORKS,
  ...IMAGES,
}))
  t.test(name, { timeout: 120_000 }, async (t) => {
    const seen = await observe(new Subject(realSetting()))
    await simulate(async (world) => {
      t.strictSame(await observeIn(world, observe), seen, 'the world does as Docker does')
    })
  })
