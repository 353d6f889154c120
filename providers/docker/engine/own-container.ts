import { hostname } from 'node:os'
import { readOrEmpty } from '../../../runtime/read.ts'

/** Docker and Podman mount these files into a container, from a folder that is named after its id. */
const ENGINE_FILE = /^\S+ \S+ \S+ \S*\/([0-9a-f]{64})\/\S+ \/(?:etc\/hostname|run\/\.containerenv) /m

/** Whether a host name is the one that an engine gives a container: the beginning of its id. */
export function isContainerId(name: string): boolean {
  return /^[0-9a-f]{12}$/.test(name)
}

/**
 * The id of the container that this process runs in, or its beginning; empty outside of one. The host name alone does not tell,
 * because a container in the network of its host has the name of the host.
 * @param mounts the text of /proc/self/mountinfo
 */
export function ownContainerId(
  mounts: string = readOrEmpty('/proc/self/mountinfo'),
  name: string = hostname(),
): string {
  return ENGINE_FILE.exec(mounts)?.[1] ?? (isContainerId(name) ? name : '')
}
