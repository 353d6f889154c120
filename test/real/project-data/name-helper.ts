import { join } from 'node:path'
import type { Test } from 'tap'
import { DockerEngine } from '../../../providers/docker/engine/docker-engine.ts'
import { NameHelper } from '../../../providers/projects/data/names/helper.ts'
import type { RealEngine } from '../docker/engine.ts'
import { log } from './hosts.ts'

/** Returns what lets a host rename data, as in a cluster of 0.8.0, until a test ends. */
export function namingOf(t: Test, node: string, engine: RealEngine) {
  const folder = join(engine.folder, 'names')
  const helper = new NameHelper(
    { node, runtimeDir: folder, sources: join(import.meta.dirname, '../../..') },
    { engine: new DockerEngine({ address: { kind: 'unix', path: engine.socket } }), log },
  )
  t.teardown(() => helper.stop())
  return { names: () => helper, mayName: async () => true }
}
