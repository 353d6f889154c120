import { get as getPlain, type IncomingMessage } from 'node:http'
import { get as getSecure, type RequestOptions } from 'node:https'
import { text } from 'node:stream/consumers'

/** The first patch release of 3.5 and 3.6 whose linearizable reads are never stale. */
const FIRST_SOUND_PATCH: Readonly<Record<number, number>> = { 5: 28, 6: 9 }

/** Whether this version of etcd has known faults that break locks. One that cannot be read counts as old. */
export function isOldVersion(version: string): boolean {
  const [major = 0, minor = 0, patch = 0] = /^(\d+)\.(\d+)\.(\d+)/.exec(version)?.slice(1).map(Number) ?? []
  if (major !== 3) return major < 3
  return minor < 5 || patch < (FIRST_SOUND_PATCH[minor] ?? 0)
}

/** Why an old version is refused. */
export function oldVersionProblem(version: string): string {
  return (
    `version ${version} can give stale reads, so that a lock may have two holders; ` +
    'upgrade to 3.5.28, 3.6.9 or newer, or set etcd.allow_old_version'
  )
}

/** The version that an endpoint tells everybody over HTTP. @throws Error */
export async function askVersion(url: string, tls: RequestOptions, timeoutMs: number): Promise<string> {
  const get = url.startsWith('https:') ? getSecure : getPlain
  const options = { ...tls, agent: false, signal: AbortSignal.timeout(timeoutMs) }
  try {
    const answer = await new Promise<IncomingMessage>((resolve, reject) =>
      get(`${url}/version`, options, resolve).on('error', reject),
    )
    return String(JSON.parse(await text(answer)).etcdserver)
  } catch (cause) {
    throw new Error('it tells its version neither to this user nor at /version', { cause })
  }
}
