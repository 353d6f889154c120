/* What the scenes of routes share. */

import { hash } from 'node:crypto'
import { createServer } from 'node:http'
import { until } from '../../../until.ts'
import { foundCluster, type Server } from '../../cluster.ts'
import type { Finished } from '../../kernel/host.ts'
import type { World } from '../../kernel/world.ts'
import type { Image } from '../../programs/docker/image.ts'
import { app, type ComposeFile, Project } from '../../project.ts'
import { simulate } from '../../simulate.ts'
import { visit } from '../../visitor.ts'

/** The static configuration of a host's Traefik. */
export const TRAEFIK_FILE = '/etc/constellation/traefik/traefik.yml'

/** A login for `forwardAuth`. Each of its ports has the password `door` and its number, or else that in `PASSWORD`. */
export const DOOR: Image = {
  programs: {
    '/bin/door': (_, { env }) =>
      new Promise(() => {
        for (const port of [3000, 4000])
          createServer(({ headers }, response) =>
            response
              .writeHead(
                headers.authorization === `Basic ${btoa(`ann:${env.PASSWORD ?? `door${port}`}`)}` ? 200 : 401,
              )
              .end(),
          ).listen(port)
      }),
  },
  config: { Cmd: ['door'], ExposedPorts: { '3000/tcp': {}, '4000/tcp': {} }, StopSignal: 'SIGKILL' },
}

/** The project `shop` on hosts that all have Traefik. */
export class Site extends Project {
  readonly servers: readonly [Server, Server, Server]

  constructor(servers: readonly Server[]) {
    super(servers)
    this.servers = servers as [Server, Server, Server]
  }

  /** Runs `deploy` and confirms nothing. */
  deployUnconfirmed(compose: ComposeFile, flags = ''): Promise<Finished> {
    this.write(compose)
    return this.server.run(`deploy ${this.folder} ${flags}`.trim())
  }

  /** Gives the cluster a middleware with a password for `ann`. */
  async setLogin(name: string, password: string): Promise<void> {
    const file = { [name]: { basicAuth: { users: [userWith(password)] } } }
    this.server.host.writeFile('/root/login.yaml', JSON.stringify(file))
    await this.server.must('traefik middlewares set /root/login.yaml')
  }

  /** Returns the different answers that the hosts give for an address now. */
  async answers(address: string, servers: readonly Server[] = this.servers): Promise<string> {
    return [...new Set(await Promise.all(servers.map((server) => visit(server, address))))].sort().join(', ')
  }

  /** Waits until all hosts give these answers, by address. @throws Error with the answer that differs */
  async untilAnswers(wanted: Readonly<Record<string, string>>, servers?: readonly Server[]): Promise<void> {
    for (const [address, answer] of Object.entries(wanted))
      await until(async () => (await this.answers(address, servers)) === answer, {
        within: 60_000,
        why: async () => `${address} answers ${await this.answers(address, servers)}, and not ${answer}`,
      })
  }
}

/** Plays a scene on a new cluster with `--projects --traefik`. */
export function withSite(hosts: number, scene: (site: Site, world: World) => Promise<void>): Promise<World> {
  return simulate(async (world) => {
    const servers = await foundCluster(world, { hosts, projects: true, flags: ['--traefik'] })
    await scene(new Site(servers), world)
  })
}

/** Returns the fields of a service with labels for Traefik, which are given without `traefik.http.`. */
export function labelled(mark: string, labels: readonly string[]): object {
  return app(mark, { labels: ['traefik.enable=true', ...labels.map((each) => `traefik.http.${each}`)] })
}

/** Returns the line of `ann` for `basicAuth`. */
export function userWith(password: string): string {
  return `ann:{SHA}${hash('sha1', password, 'base64')}`
}

/** Returns all that a command has printed. */
export function printed({ out, err }: Finished): string {
  return out + err
}
