import { ProjectError } from '../../../providers/projects/errors.ts'
import { EngineImages } from '../../../providers/projects/images/engine-images.ts'
import { HostImages } from '../../../providers/projects/images/host-images.ts'
import { Pinner } from '../../../providers/projects/images/pin.ts'
import { type ImageHost, offerAnswers } from '../../../providers/projects/images/questions.ts'
import { Tags } from '../../../providers/projects/images/tags.ts'
import { RUNS_PROJECTS } from '../../../providers/projects/project.ts'
import type { Images } from '../../../providers/projects/runner/collaborators.ts'
import type { ProjectStore } from '../../../providers/projects/store.ts'
import { Loop } from '../../../runtime/loop.ts'
import { optionsOf } from '../../config/feature-settings.ts'
import type { Host } from '../../contract/host.ts'
import { DOCKER_SETTINGS } from '../docker/settings.ts'

/** `pin` works on every node, and `fetch` on one that runs projects. */
export type ProjectImages = Images & Pick<Pinner, 'pin'>

const RETRY_MS = 60_000

/** Pins images. A host that runs projects also fetches them, gives them to other hosts, and removes those of forgotten versions. */
export function setUpImages(host: Host, store: ProjectStore): ProjectImages {
  const { node, reports, clock: timers } = host
  const hosts = (): readonly ImageHost[] =>
    host.membership
      .members()
      .filter(({ meta }) => meta[RUNS_PROJECTS] !== undefined)
      .map(({ id, name, status }) => ({ id, name, isAlive: status === 'alive' || status === 'suspect' }))
  const pinner = new Pinner({ node, hosts, reports, timers })
  const pin = pinner.pin.bind(pinner)
  const { containers } = host.views
  if (containers === undefined || !optionsOf(host.config(), DOCKER_SETTINGS)?.projects)
    return { pin, fetch: () => Promise.reject(new ProjectError('PRJ_FAILED', `${node} runs no projects`)) }

  const engine = new EngineImages(containers.engine)
  const tags = new Tags({
    node,
    engine,
    projects: () => store.projects.values.values(),
    refresh: (signal) => store.refresh({ signal }),
  })
  offerAnswers(reports, engine)
  const images = new HostImages({ node, engine, tags, hosts, reports, sockets: host.mesh.sockets, timers })
  const tidying = tidyLoop(host, store, tags)
  host.run('the images of projects', { start: async () => tidying.start(), stop: () => tidying.stop() })
  return { pin, fetch: images.fetch.bind(images) }
}

/** Looks at the engine once at the start, and when versions name other images. */
function tidyLoop({ log, clock }: Host, store: ProjectStore, tags: Tags): Loop {
  let named = ''
  return new Loop(
    { retryMs: RETRY_MS },
    {
      step: async (signal) => ((await tags.tidy(signal)) ? Infinity : RETRY_MS),
      failed: (error) => log.debug({ err: error }, 'the images of projects could not be tidied'),
      watch: (wake) => [
        store.onChange(() => {
          const before = named
          named = [...tags.all().keys()].join()
          if (named !== before) wake()
        }),
      ],
      timers: clock,
    },
  )
}
