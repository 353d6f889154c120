/* A cluster whose users start their containers themselves, and what its catalogue says about them. */

import type Dockerode from 'dockerode'
import { parseDocument } from 'yaml'
import { httpRequest } from '../../../../runtime/http-request.ts'
import { until } from '../../../until.ts'
import { foundCluster, type Server, whole } from '../../cluster.ts'
import type { World } from '../../kernel/world.ts'
import { APP } from '../../programs/application.ts'
import type { Container } from '../../programs/docker/container.ts'
import { dockerOf } from '../../programs/docker/docker.ts'

export const ENABLED = { 'constellation.enable': 'true' }
export const ROUTED = { 'traefik.enable': 'true' }
export const UNCHECKED = { Healthcheck: { Test: ['NONE'] } }
const CONFIGURATION = '/etc/constellation/constellation.yaml'

/** An instance as the catalogue of a host has it. */
export interface Instance {
  readonly id: string
  /** `ADDRESS:PORT` */
  readonly at: string
  readonly status: string
  readonly outputs: string
}

/** The answer of `GET /api/v1/docker`. */
export interface Report {
  readonly engine: { readonly connected: boolean }
  readonly containers: readonly {
    readonly name: string
    readonly runOnce: { readonly note: string } | null
  }[]
}

interface Entry {
  readonly Service: { readonly ID: string; readonly Address: string; readonly Port: number }
  readonly Checks: readonly { readonly Status: string; readonly Output: string }[]
}

/** Sets up hosts with `--docker` that have the application's image. `settings` gives further lines of each host's file, by their paths. */
export async function foundHosts(
  world: World,
  hosts: number,
  settings?: (server: Server) => Readonly<Record<string, unknown>>,
): Promise<[Server, Server, ...Server[]]> {
  const servers = await foundCluster(world, { hosts, flags: ['--docker'] })
  for (const server of servers) {
    const { host } = server
    await dockerOf(host).ask(`POST /images/create?fromImage=${APP}`)
    if (settings === undefined) continue
    const file = parseDocument(host.readFile(CONFIGURATION))
    file.deleteIn(['providers', 'docker'])
    for (const [path, value] of Object.entries(settings(server))) file.setIn(path.split('.'), value)
    host.writeFile(CONFIGURATION, String(file))
    await host.must(['systemctl', 'restart', 'constellation'])
  }
  await whole(servers)
  return servers as [Server, Server]
}

/** Starts the application in a container, as `docker run` does. */
export function run(
  { host }: Server,
  name: string,
  definition: Dockerode.ContainerCreateOptions,
): Promise<Container> {
  return dockerOf(host).run(name, { Image: APP, ...definition })
}

/** The settings of a container whose port 80 is published. */
export function published(
  port: number,
  more: Dockerode.HostConfig = {},
  HostIp = '',
): { HostConfig: Dockerode.HostConfig } {
  return { HostConfig: { PortBindings: { '80/tcp': [{ HostIp, HostPort: String(port) }] }, ...more } }
}

/** The instances of a service as this host sees them. */
export async function instances(server: Server, service: string): Promise<Instance[]> {
  const entries: Entry[] = JSON.parse((await server.ask(`/v1/health/service/${service}`)).text)
  return entries.map(({ Service, Checks }) => ({
    id: Service.ID,
    at: `${Service.Address}:${Service.Port}`,
    status: ['critical', 'warning'].find((bad) => Checks.some(({ Status }) => Status === bad)) ?? 'passing',
    outputs: Checks.map(({ Output }) => Output).join('\n'),
  }))
}

/** Waits until each host sees the only instance of a service with this status, or sees none. */
export async function everywhere(
  servers: readonly Server[],
  service: string,
  status: 'passing' | 'warning' | 'critical' | 'gone',
  within = 5000,
): Promise<void> {
  const statusOn = async (server: Server): Promise<string> =>
    (await instances(server, service)).map((instance) => instance.status).join() || 'gone'
  await until(async () => (await Promise.all(servers.map(statusOn))).every((each) => each === status), {
    within,
    why: () => [`${service} is ${status} everywhere`, ...servers.map((server) => instances(server, service))],
  })
}

/** Waits until all hosts have the same document for Traefik, which has this text or lacks it. Returns the document. */
export function sameDocument(servers: readonly Server[], text: string, isThere: boolean): Promise<string> {
  return until(
    async () => {
      const [first = '', ...others] = await Promise.all(
        servers.map(async (server) => (await server.ask('/api/v1/traefik')).text),
      )
      return others.every((each) => each === first) && first.includes(text) === isThere && first
    },
    { within: 5000, why: `${text} is ${isThere ? '' : 'not '}in the same document everywhere` },
  )
}

/** Sends a request from a host to `ADDRESS:PORT/PATH`, and returns the status. */
export function visit({ host }: Server, place: string, method = 'GET'): Promise<number> {
  return host.call(async () => (await httpRequest(`http://${place}`, { method, bytesMax: 4096 })).status)
}
