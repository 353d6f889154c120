import type { DockerEngine } from '../../../../providers/docker/engine/docker-engine.ts'
import { EngineImages } from '../../../../providers/projects/images/engine-images.ts'
import { HostImages } from '../../../../providers/projects/images/host-images.ts'
import { type ImageHost, offerAnswers } from '../../../../providers/projects/images/questions.ts'
import { Tags } from '../../../../providers/projects/images/tags.ts'
import type { Images } from '../../../../providers/projects/runner/collaborators.ts'
import type { ProjectStore } from '../../../../providers/projects/store.ts'
import { Loop } from '../../../../runtime/loop.ts'
import type { Host } from '../../../contract/host.ts'

const RETRY_MS = 60_000

/** Has this host fetch images, give them to `hosts`, and remove those of forgotten versions. */
export function setUpOwnImages(
  host: Host,
  store: ProjectStore,
  docker: DockerEngine,
  hosts: () => readonly ImageHost[],
): Images['fetch'] {
  const { node, reports, clock: timers } = host
  const engine = new EngineImages(docker)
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
  return images.fetch.bind(images)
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
