import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { Duplex } from 'node:stream'
import type { EngineAddress } from '../../../../providers/docker/engine/types.ts'
import type { HostBuilder } from '../../../../providers/projects/builds/host-builder.ts'
import type { EngineImages } from '../../../../providers/projects/images/engine-images.ts'
import { dockerHostOf } from '../../../../providers/projects/runner/plan/compose-program.ts'
import { onFirstUse } from '../../../../runtime/on-first-use.ts'
import { runtimeDirectory } from '../../../../runtime/runtime-directory.ts'
import type { Host } from '../../../contract/host.ts'

const serveModule = onFirstUse<typeof import('./serve.ts')>(import.meta, './serve.ts')
const builderModule = onFirstUse<typeof import('../../../../providers/projects/builds/host-builder.ts')>(
  import.meta,
  '../../../../providers/projects/builds/host-builder.ts',
)

const ORDERS_MAX = 8

/** The builds of this host. */
export interface OwnBuilds extends Pick<HostBuilder, 'isReserved'> {
  /** Takes an order from a connection. */
  serve(socket: Duplex): void
}

/** Lets this host build. Nothing is loaded before the first order. @param onEnd is called after each order */
export function setUpOwnBuilds(
  host: Host,
  engine: EngineImages,
  address: EngineAddress,
  onEnd: () => void,
): OwnBuilds {
  const { dataDir } = host.config()
  const options = {
    folder: join(dataDir, 'build'),
    configFolder: join(runtimeDirectory(process.env) || dataDir, 'build-config'),
    dockerHost: dockerHostOf(address),
  }
  const serving = new Map<Duplex, Promise<void>>()
  let builder: HostBuilder | null = null
  const make: HostBuilder['make'] = (...order) => {
    if (serving.size > ORDERS_MAX)
      throw new Error(`it has ${ORDERS_MAX} builds to do already; try again later`)
    builder ??= new (builderModule().HostBuilder)(options, { engine, timers: host.clock })
    return builder.make(...order)
  }
  host.run('the builds of projects', {
    // An agent that was killed has left a context, logins and secrets behind.
    start: async () => {
      await Promise.allSettled(
        [options.folder, options.configFolder].map((each) => rm(each, { recursive: true, force: true })),
      )
    },
    stop: async () => {
      for (const socket of serving.keys()) socket.destroy()
      await Promise.all(serving.values())
    },
  })
  return {
    isReserved: (tag) => builder?.isReserved(tag) ?? false,
    serve(socket) {
      const done = serveModule()
        .serveBuild(socket, make)
        .then(() => {
          serving.delete(socket)
          onEnd()
        })
      serving.set(socket, done)
    },
  }
}
