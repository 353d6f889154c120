import { ProjectError } from '../../../../providers/projects/errors.ts'
import { Pinner } from '../../../../providers/projects/images/pin.ts'
import type { ImageHost } from '../../../../providers/projects/images/questions.ts'
import { RUNS_PROJECTS } from '../../../../providers/projects/project.ts'
import type { Images } from '../../../../providers/projects/runner/collaborators.ts'
import type { ProjectStore } from '../../../../providers/projects/store.ts'
import { onFirstUse } from '../../../../runtime/on-first-use.ts'
import { optionsOf } from '../../../config/feature-settings.ts'
import type { Host } from '../../../contract/host.ts'
import { DOCKER_SETTINGS } from '../../docker/settings.ts'

const ownImagesModule = onFirstUse<typeof import('./own-images.ts')>(import.meta, './own-images.ts')

/** `fetch` works on a node that runs projects, and the rest on every node. */
export type ProjectImages = Images & Pick<Pinner, 'pin' | 'lookUp' | 'volumesOf'>

/** Pins images. A host that runs projects also fetches them, gives them to other hosts, and removes those of forgotten versions. */
export function setUpImages(host: Host, store: ProjectStore): ProjectImages {
  const { node, reports, clock: timers } = host
  const hosts = (): readonly ImageHost[] =>
    host.membership
      .members()
      .filter(({ meta }) => meta[RUNS_PROJECTS] !== undefined)
      .map(({ id, name, status }) => ({ id, name, isAlive: status === 'alive' || status === 'suspect' }))
  const pinner = new Pinner({ node, hosts, reports, timers })
  const asking = {
    pin: pinner.pin.bind(pinner),
    lookUp: pinner.lookUp.bind(pinner),
    volumesOf: pinner.volumesOf.bind(pinner),
  }
  const { containers } = host.views
  if (containers === undefined || !optionsOf(host.config(), DOCKER_SETTINGS)?.projects)
    return {
      ...asking,
      fetch: () => Promise.reject(new ProjectError('PRJ_FAILED', `${node} runs no projects`)),
    }
  return { ...asking, fetch: ownImagesModule().setUpOwnImages(host, store, containers.engine, hosts) }
}
