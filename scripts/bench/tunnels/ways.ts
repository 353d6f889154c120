import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Readable } from 'node:stream'
import type { Place } from '../../../test/real/tunnels/host.ts'
import type { Scene } from '../../../test/real/tunnels/scene.ts'
import { until } from '../../../test/until.ts'
import { openEcho } from './load.ts'
import { FLOATING, PUBLISHED } from './project.ts'

const PORTS = { echo: 7001, download: 7002 }
type Kind = keyof typeof PORTS

/** One way from `front` to the server on `home`. */
export interface Way extends Readonly<Record<Kind, Place>> {
  readonly name: string
  /** The processes that carry its bytes, that on `front` first. */
  readonly pids: readonly number[]
}

async function each(place: (kind: Kind) => Place | Promise<Place>): Promise<Record<Kind, Place>> {
  const places = { echo: await place('echo'), download: await place('download') }
  await until(async () => (await openEcho(places.echo)).destroy(), { why: `${places.echo.host} answers` })
  return places
}

function pidOf({ pid }: ChildProcess): number {
  if (pid === undefined) throw new Error('a program did not start')
  return pid
}

/** Starts the server, which all other ways need. */
export async function direct({ home }: Scene): Promise<Way> {
  const ports = Object.values(PORTS).map(String)
  const server = home.spawn([process.execPath, join(import.meta.dirname, 'server.ts'), '0.0.0.0', ...ports])
  await once(server.stdout as Readable, 'data')
  return {
    name: 'direct',
    pids: [],
    ...(await each((kind) => ({ host: home.site.host, port: PORTS[kind] }))),
  }
}

/** Through the agents of `front` and `home`. */
export async function tunnel(scene: Scene, name = 'tunnel', ports = PORTS): Promise<Way> {
  const places = await each(async (kind) => {
    const service = `${kind}-${ports[kind]}`
    await scene.register(scene.home, service, { host: scene.home.site.host, port: ports[kind] }, [
      'constellation.tunnel=true',
    ])
    return scene.tunnelOf(service)
  })
  return { name, pids: [scene.front.agent.pid, scene.home.agent.pid], ...places }
}

/** From the floating address through the agents of `front` and `home`, to the container of a project. */
export async function forwarded({ front, home }: Scene): Promise<Way> {
  const places = await each((kind) => ({ host: FLOATING, port: PUBLISHED[kind] }))
  return { name: 'forwarded port', pids: [front.agent.pid, home.agent.pid], ...places }
}

/** Through the agent of `front` alone. `third` announces the server, because what `home` announces gets a tunnel. */
export async function any(scene: Scene): Promise<Way> {
  const places = await each(async (kind) => {
    const place = { host: scene.home.site.host, port: PORTS[kind] }
    await scene.register(scene.third, `any-${kind}`, place, ['constellation.any=true'])
    return scene.anyAddressOf(`any-${kind}`)
  })
  return { name: '`any`, direct copy', pids: [scene.front.agent.pid], ...places }
}

/** `ssh -R` from `home` to an sshd on `front`, with their default cipher. It mounts /run, so it needs a mount namespace. */
export async function ssh({ front, home, folder }: Scene): Promise<Way> {
  const file = (name: string): string => join(folder, `ssh-${name}`)
  front.run(`mount -t tmpfs -o mode=755 none /run; mkdir /run/sshd
    for key in '${file('host')}' '${file('user')}'; do ssh-keygen -q -t ed25519 -N '' -f "$key"; done`)
  writeFileSync(file('known'), `${front.site.host} ${readFileSync(file('host.pub'))}`)
  const options = (...list: string[]): string[] => list.flatMap((option) => ['-o', option])
  front.spawn([
    ...[front.run('command -v sshd').trim(), '-D', '-f', '/dev/null', '-h', file('host')],
    ...options(
      `ListenAddress=${front.site.host}`,
      `AuthorizedKeysFile=${file('user.pub')}`,
      'StrictModes=no',
    ),
    ...options('PasswordAuthentication=no', 'KbdInteractiveAuthentication=no', 'PidFile=none', 'UsePAM=no'),
  ])
  await until(() => front.run('ss -Hltn sport 22') !== '', { why: 'sshd listens' })
  const client = home.spawn([
    ...['ssh', '-N', '-F', '/dev/null', '-i', file('user'), front.site.host],
    ...options(
      `UserKnownHostsFile=${file('known')}`,
      'BatchMode=yes',
      'IdentitiesOnly=yes',
      'LogLevel=FATAL',
    ),
    ...Object.values(PORTS).flatMap((port) => ['-R', `${port + 100}:127.0.0.1:${port}`]),
  ])
  const places = await each((kind) => ({ host: '127.0.0.1', port: PORTS[kind] + 100 }))
  const session = /pid=(\d+)/.exec(front.run(`ss -Hltnp sport ${places.echo.port}`))?.[1]
  return { name: '`ssh -R`', pids: [Number(session), pidOf(client)], ...places }
}

/** HAProxy on `front`, in mode tcp with one thread. It encrypts nothing. */
export async function haproxy({ front, home, folder }: Scene): Promise<Way> {
  const file = join(folder, 'haproxy.cfg')
  const head =
    'global\n maxconn 2000\n nbthread 1\ndefaults\n mode tcp\n timeout connect 5s\n timeout client 1h\n timeout server 1h\n'
  const listen = (port: number): string =>
    `listen p${port}\n bind 127.0.0.1:${port + 200}\n server home ${home.site.host}:${port}\n`
  writeFileSync(file, head + Object.values(PORTS).map(listen).join(''))
  const pids = [pidOf(front.spawn(['haproxy', '-db', '-f', file]))]
  return {
    name: 'HAProxy',
    pids,
    ...(await each((kind) => ({ host: '127.0.0.1', port: PORTS[kind] + 200 }))),
  }
}
