import { join } from 'node:path'
import type { DockerEngine } from '../../../../providers/docker/engine/docker-engine.ts'
import { SourceMounts } from '../../../../providers/projects/runner/source-mounts.ts'
import { StoreDisk } from '../../../../providers/sources/store/disk.ts'
import type { Host } from '../../../contract/host.ts'

/** The folders of the sources that projects mount on this host. The feature of files is set up later, so its view is read late. */
export function createMounts(
  { node, views, config, clock: timers, log }: Host,
  engine: DockerEngine,
  wanted: () => ReadonlySet<string>,
): SourceMounts {
  const sources = () => {
    if (views.sources === undefined) throw new Error('this agent has no sources')
    return views.sources
  }
  const disk = new StoreDisk(config().dataDir, node)
  return new SourceMounts(join(config().dataDir, 'mounts'), {
    ...{ engine, wanted, timers, log },
    demandRoom: (bytes) => disk.demandRoom(bytes),
    get copies() {
      return sources().copies
    },
    get targets() {
      return sources().targets
    },
    newestOf: (name) => sources().records.sources.values.get(name)?.revisions.at(-1)?.id ?? null,
  })
}
