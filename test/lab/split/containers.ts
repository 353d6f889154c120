/* Finds the containers of a split project by asking the engines, so that the scenes do not rely on what the agents report. */
import type { Host } from '../../real/hosts/host.ts'
import { quoted } from '../lab.ts'

/** A running container. */
export interface Container {
  readonly host: Host
  readonly id: string
}

/** The running containers of `PROJECT/SERVICE` on those of the hosts that have power, whichever group the service is in. */
export async function containersOf(hosts: readonly Host[], name: string): Promise<Container[]> {
  const [project, service] = name.split('/')
  const list = `docker ps -f label=com.docker.compose.service=${service} --format '{{.ID}} {{.Label "com.docker.compose.project"}}'`
  const ids = new RegExp(`^\\w+(?= ${project}(--.+)?$)`, 'gm')
  const on = async (host: Host) => ((await host.must(list)).match(ids) ?? []).map((id) => ({ host, id }))
  return (await Promise.all(hosts.filter(({ isOn }) => isOn).map(on))).flat()
}

/** The only running container of `PROJECT/SERVICE` on these hosts. @throws Error if there are none or several */
export async function containerOf(hosts: readonly Host[], name: string): Promise<Container> {
  const [first, ...others] = await containersOf(hosts, name)
  if (first === undefined) throw new Error(`${name} does not run on ${hosts.map((host) => host.name)}`)
  if (others.length > 0) throw new Error(`${name} runs ${others.length + 1} times`)
  return first
}

/** Runs a shell command in a container, and returns its output. @throws Error with the output if it fails */
export function inside({ host, id }: Container, command: string): Promise<string> {
  return host.must(`docker exec ${id} sh -ec ${quoted(command)}`)
}

/** Returns what `docker inspect` prints for a Go template. */
export function inspect({ host, id }: Container, template: string): Promise<string> {
  return host.must(`docker inspect -f ${quoted(template)} ${id}`)
}

/** The address of a container that is on one network. */
export function addressOf(container: Container): Promise<string> {
  return inspect(container, '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}')
}

/** The argument of `nsenter` that runs a program of this machine in the network of a host. */
export function networkOf(host: Host): string {
  host.enter()
  return `--net=/proc/${host.pid}/ns/net`
}
