/*
 * A resident helper outlives the agent, and the engine restarts it. Its name ends with a digest of all that it was created from. So
 * a restarted agent keeps the helper that it finds, and an upgraded agent sees that it must replace the helper.
 */

import { hash } from 'node:crypto'
import type Docker from 'dockerode'
import type { HelperContainers } from './containers.ts'
import type { HelperDefinition, HelperSpec } from './definition.ts'

/** How a resident helper takes the place of others. */
interface Succession {
  /**
   * The containers that must be gone before the helper starts, because they hold its socket or its address. The list may include the
   * helper itself. An owner that must never be without a helper passes none, and removes the old one when the new one works.
   */
  readonly replaces?: readonly Pick<Docker.ContainerInfo, 'Id' | 'Names'>[]
  /** Completes a container that exists and does not run. `found` is null if the container has just been created. */
  readonly prepare?: (found: Docker.ContainerInspectInfo | null) => Promise<unknown>
}

/**
 * Returns the name `constellation-KIND-DIGEST` for a resident helper.
 * @param inputs what else calls for a new container when it changes, such as the revision of the program
 */
export function residentName(kind: string, spec: HelperSpec, ...inputs: readonly unknown[]): string {
  return `constellation-${kind}-${hash('sha256', JSON.stringify([spec, ...inputs])).slice(0, 8)}`
}

/**
 * Makes a resident helper run: creates, unpauses or starts it, as far as necessary. The containers that it replaces are removed only
 * after the engine has accepted the new definition. Returns whether the container is new.
 * @throws DockerError
 */
export async function keepResident(
  containers: HelperContainers,
  definition: HelperDefinition,
  signal: AbortSignal,
  { replaces = [], prepare }: Succession = {},
): Promise<boolean> {
  const { name } = definition
  let found = await containers.inspect(name, signal)
  // The engine goes on with a removal whose request has timed out, and never starts that container again.
  if (found !== null && ['removing', 'dead'].includes(found.State.Status)) {
    await containers.removeAndWait(name, signal)
    found = null
  }
  if (found === null) await containers.create(definition, signal)
  if (!found?.State.Running) await prepare?.(found)
  for (const { Id, Names } of replaces)
    if (!Names.includes(`/${name}`)) await containers.removeAndWait(Id, signal)
  if (found?.State.Paused)
    await containers.call(signal, (docker, abortSignal) => docker.getContainer(name).unpause({ abortSignal }))
  // The engine may report a container as running although its process has just died, so the start is always requested.
  await containers.start(name, signal)
  return found === null || found.State.Status === 'created'
}
