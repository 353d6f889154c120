import { join } from 'node:path'
import { pino } from 'pino'
import { DockerEngine } from '../../../providers/docker/engine/docker-engine.ts'
import type { HostTrash } from '../../../providers/projects/data/data-host.ts'
import { NameHelper } from '../../../providers/projects/data/names/helper.ts'
import { TrashAges } from '../../../providers/projects/data/trash/ages.ts'
import { type Clock, systemClock } from '../../../runtime/clock.ts'
import type { RealEngine } from '../docker/engine.ts'

/** Returns the trash of a node, as its agent would have it. Its helpers end with their tasks, so it needs no stop. */
export function trashOf(
  node: string,
  engine: RealEngine,
  clock: Pick<Clock, 'now'> = systemClock,
): HostTrash {
  const log = pino({ level: 'silent' })
  const folder = join(engine.folder, `trash-of-${node}`)
  const helper = new NameHelper(
    { node: `${node}-trash`, runtimeDir: folder, sources: join(import.meta.dirname, '../../..') },
    { engine: new DockerEngine({ address: { kind: 'unix', path: engine.socket } }), log },
  )
  return {
    helper: () => helper,
    ages: new TrashAges(`${folder}.json`, { clock, log }),
    projectOf: (record) => record.replace(/--.*/, ''),
  }
}
