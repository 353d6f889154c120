import { once } from 'node:events'
import { SerialQueue } from '../../../../runtime/serial-queue.ts'
import type { Listener } from '../../kernel/network.ts'
import type { Process } from '../../kernel/process.ts'
import { type Api, apiOf } from './api.ts'
import type { Engine } from './engine.ts'
import { takeCallsWithoutHttp } from './hand-over.ts'
import { restore, stop } from './life-cycle.ts'
import { demandKnown } from './requests.ts'
import { ARCHIVE_ROUTES } from './routes/archives.ts'
import { CONTAINER_ROUTES } from './routes/containers.ts'
import { IMAGE_ROUTES } from './routes/images.ts'
import { NETWORK_ROUTES } from './routes/networks.ts'
import { streamRoutes } from './routes/streams.ts'
import { SYSTEM_ROUTES } from './routes/system.ts'
import { VOLUME_ROUTES } from './routes/volumes.ts'
import { lookAt } from './trees.ts'

export const SOCKET = '/var/run/docker.sock'
export const DOCKER_GID = 998

/**
 * The program `dockerd`. It answers once the containers with a restart policy have started, and stops all containers at SIGTERM
 * unless /etc/docker/daemon.json has `live-restore`.
 * @param admit is awaited before each call, with its method and path
 */
export async function runDaemon(
  engine: Engine,
  process: Process,
  admit: (line: string) => Promise<void>,
): Promise<number> {
  const terminated = once(process.handlers, 'SIGTERM')
  Object.assign(engine, { daemon: process, isShuttingDown: false })
  process.atEnd.add(() => engine.listeners.clear())
  for (const container of engine.containers.values())
    Object.assign(container, { turns: new SerialQueue(), isRemoving: false })
  engine.events.length = 0
  engine.groups.slice('system.slice')
  const isLive = hasLiveRestore(process)
  engine.networks.restore(isLive && [...engine.containers.values()].some(({ isUp }) => isUp))
  const restored = restore(engine, isLive)
  const routes = {
    ...SYSTEM_ROUTES,
    ...CONTAINER_ROUTES,
    ...streamRoutes(),
    ...ARCHIVE_ROUTES,
    ...IMAGE_ROUTES,
    ...VOLUME_ROUTES,
    ...NETWORK_ROUTES,
  }
  const api = apiOf(engine, routes, (line) => restored.then(() => admit(line)))
  const close = listen(process, api)
  await Promise.all([restored, terminated])
  close()
  engine.isShuttingDown = true
  if (!isLive) await Promise.all([...engine.containers.values()].map((container) => stop(engine, container)))
  return 0
}

function hasLiveRestore({ files, host }: Process): boolean {
  const settings = JSON.parse(lookAt(files, '/etc/docker/daemon.json')?.content.toString() ?? '{}')
  demandKnown(host.world, 'daemon.json', settings, 'live-restore')
  return settings['live-restore'] === true
}

/**
 * The socket belongs to systemd and outlives the daemon, so a container that has mounted it also reaches the next daemon. Returns the
 * function that refuses new connections.
 */
function listen(daemon: Process, { server, call }: Api): () => void {
  const { files, atEnd } = daemon
  const socket = lookAt(files, SOCKET) ?? files.create(SOCKET, 'socket', 0o660, 'listen')
  const own = `${SOCKET}.daemon`
  server.listen(own)
  Object.assign(socket, { gid: DOCKER_GID, mode: 0o660, listener: files.find(own, 'listen').listener })
  files.remove(own, 'unlink')
  takeCallsWithoutHttp(socket.listener as Listener, daemon, call)
  const close = (): void => void Object.assign(socket, { listener: null })
  atEnd.add(close)
  return close
}
