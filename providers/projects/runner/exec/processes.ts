import { randomBytes } from 'node:crypto'
import { abortable } from '../../../../runtime/wait.ts'
import { attachTo, type ContainerProcess, execIn, type Invocation } from '../../../docker/engine/process.ts'
import { ProjectError } from '../../errors.ts'
import { mountedBy } from '../../record.ts'
import type { ProjectContainer } from '../containers.ts'
import type { Site } from '../copy-context.ts'
import { digestOf } from '../folders.ts'
import type { Surroundings } from '../plan/creation.ts'
import type { Plan, ServicePlan } from '../plan/plan.ts'
import { oneOffOf, templateOf } from './one-off-creation.ts'

/** A command of a user for a service. */
export interface ServiceInvocation extends Invocation {
  readonly service: string
}

/** The client of a process. */
export interface Attendant {
  /** Aborts when the client has gone. */
  readonly signal: AbortSignal
  /** Hears that all checks have passed, just before the process starts. */
  accept(): Promise<void>
  /** Carries the streams of the process, and answers its exit code. */
  attend(process: ContainerProcess): Promise<number>
}

const CREATION_MS = 120_000

/** Runs a command in the container of a service, and answers its exit code. @throws ProjectError, DockerError */
export async function exec(
  site: Site,
  asked: ServiceInvocation,
  { signal, accept, attend }: Attendant,
): Promise<number> {
  const container = servingOf(site, await site.containers.list(signal), asked.service)
  if (container === undefined) {
    const words = `${site.name} ${asked.service}`
    throw new ProjectError(
      'PRJ_REFUSED',
      `"${asked.service}" has no running container; start it with \`constellation projects restart ${words}\`, or use a one-off container: \`constellation projects run ${words} -- COMMAND\``,
    )
  }
  await accept()
  const process = await execIn(site.with.engine, container.id, asked, signal)
  return abortable(attend(process), signal).finally(() => process.socket.destroy())
}

/** Runs a command in a one-off container of a service, and answers its exit code. @throws ProjectError, DockerError, NoData, NotYet */
export async function run(site: Site, asked: ServiceInvocation, attendant: Attendant): Promise<number> {
  const name = `${site.name}-${asked.service}-run-${randomBytes(4).toString('hex')}`
  let process: ContainerProcess | undefined
  const work = async (ending: AbortSignal, files: string[]): Promise<number> => {
    const signal = AbortSignal.any([ending, attendant.signal])
    const { plan, places } = await openAssigned(site, signal)
    const service = serviceIn(plan, asked.service)
    files.push(...service.placed.map(({ path }) => path))
    const labels = site.isGuarded ? site.with.fence.labels(site.name) : {}
    const surroundings = { project: site.name, places, labels, joined: await joinedBy(site, service, signal) }
    await createTemplate(site, name, plan, service, surroundings)
    const container = await site.containers.inspect(
      await replaceTemplate(site, name, surroundings, asked),
      signal,
    )
    if (container === null) throw new ProjectError('PRJ_FAILED', 'the one-off container was removed')
    process = await attachTo(site.with.engine, container.id, signal)
    await attendant.accept()
    await site.start(container, signal)
    return abortable(attendant.attend(process), signal)
  }
  // The input stays open until the container is gone, so that it cannot take a part of its input for the whole.
  return site.oneOffs.during(name, work).finally(() => process?.socket.destroy())
}

/** Makes sure that the copy has all that a start needs: files, secrets, sources and data. @throws ProjectError, NoData, NotYet */
export async function openAssigned(
  site: Site,
  signal: AbortSignal,
): Promise<{ readonly plan: Plan; readonly places: Surroundings['places'] }> {
  const version = site.version(site.assignment?.version ?? site.project.current ?? 0)
  const plan = await site.versions.open(version, signal)
  for (const source of mountedBy([version])) await site.with.mounts.require(source)
  return { plan, places: await site.openData(version, signal) }
}

/** @throws ProjectError if the plan has no such service */
export function serviceIn({ services, version }: Plan, name: string): ServicePlan {
  const service = services.find((each) => each.name === name)
  if (service !== undefined) return service
  throw new ProjectError(
    'PRJ_NOT_FOUND',
    `this host has version ${version.number}, which has no service "${name}"`,
  )
}

/** Finds a running container of a service. One that gets the requests comes before a canary or one on trial. */
function servingOf(
  site: Site,
  all: readonly ProjectContainer[],
  service: string,
): ProjectContainer | undefined {
  const running = all.filter((each) => each.service === service && each.isUp && each.inputs !== null)
  return running.find((each) => site.tracked(each)?.share === null) ?? running[0]
}

async function joinedBy(
  site: Site,
  { name, joins }: ServicePlan,
  signal: AbortSignal,
): Promise<Surroundings['joined']> {
  const all = await site.containers.list(signal)
  const idOf = (other: string): string => {
    const found = servingOf(site, all, other) ?? all.find(({ service }) => service === other)
    if (found !== undefined) return found.id
    throw new ProjectError(
      'PRJ_REFUSED',
      `"${name}" needs the container of "${other}"; run \`constellation projects start ${site.name}\``,
    )
  }
  return new Map(joins.map((other) => [other, idOf(other)]))
}

/** The engine goes on with a creation that its client gives up, and nobody would remove the result. So nothing aborts one. */
const UNABORTED: AbortSignal = new AbortController().signal

function createTemplate(
  site: Site,
  name: string,
  plan: Plan,
  service: ServicePlan,
  surroundings: Surroundings,
): Promise<void> {
  const { memory, containers } = site
  return site.versions.create(async () => {
    const keys = Object.keys(service.definition.networks ?? {})
    // A stopped project has no networks. Only those that the copy remembers are removed with it.
    for (const { name = '', external, ...definition } of keys.map((key) => plan.networks[key] ?? {}))
      if (!external)
        await memory.change({ networks: { [name]: digestOf(definition), ...memory.now.networks } })
    await site.with.subnets.create(site.name, plan, keys, UNABORTED)
    const networks = new Set((await containers.networks(UNABORTED)).map(({ name }) => name))
    return templateOf(name, plan, service, surroundings, networks)
  }, UNABORTED)
}

/** Creates the one-off container from its template, and answers its id. */
function replaceTemplate(
  site: Site,
  name: string,
  surroundings: Surroundings,
  asked: Invocation,
): Promise<string> {
  return site.with.engine.use(
    UNABORTED,
    async (client, abortSignal) => {
      const template = client.getContainer(`${name}-template`)
      const seen = await template.inspect({ abortSignal })
      await template.remove({ v: true, abortSignal } as object)
      // Otherwise dockerode would repeat the variables in the URL, which proxies log.
      const parts = { _query: { name }, _body: oneOffOf(name, seen, surroundings, asked) }
      const { id } = await client.createContainer({ ...parts, abortSignal })
      // Docker 20.10 takes only one network at the creation.
      const networks = Object.keys(seen.NetworkSettings.Networks ?? {})
      for (const other of networks.filter(
        (each) => networks.length > 1 && each !== seen.HostConfig.NetworkMode,
      ))
        await client.getNetwork(encodeURIComponent(other)).connect({ Container: id, abortSignal } as object)
      return id
    },
    CREATION_MS,
  )
}
