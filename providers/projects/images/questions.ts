import type { NodeReports } from '../../../discovery/mesh/reports.ts'
import type { PeerId } from '../../../discovery/mesh/types.ts'
import { fieldsOf } from '../../../runtime/json.ts'
import { DIGEST, parseName, repositoryOf } from '../model/image-names.ts'
import type { RegistryLogin } from '../model/version.ts'
import type { ImageOnHost } from './choice.ts'
import type { EngineImages } from './engine-images.ts'
import { type LocalImage, textsOf } from './local-image.ts'
import type { RegistryAnswer } from './registry-answer.ts'

/** A host that runs projects. */
export interface ImageHost {
  readonly id: PeerId
  readonly name: string
  /** False if it has failed or left, so that nobody waits for it. */
  readonly isAlive: boolean
}

/** What a host has under a name. */
export interface NamedImageOnHost extends ImageOnHost {
  /** Set if the engine does not say whether it has built or pulled the image. The registry may know it by this digest. */
  readonly doubtfulDigest: string | null
  /** As in `LocalImage`. */
  readonly lacksPlatforms: boolean
  /** As in `LocalImage`. Null from a host of 0.2.0, which does not say. */
  readonly volumes: readonly string[] | null
}

type Reports = Pick<NodeReports, 'offer' | 'ask' | 'askAll'>

const HOLDINGS = 'project-images'
const REGISTRY = 'project-registry'
const NAMES_MAX = 512
const HOLDINGS_MS = 5000
/** An engine gives up on a registry after 15 s, and then says why. */
export const REGISTRY_MS = 20_000

/** Lets other nodes ask what this host has, and what a registry tells its engine. Neither changes anything. */
export function offerAnswers(reports: Reports, engine: EngineImages): void {
  reports.offer(HOLDINGS, (question, _from, signal) =>
    Promise.all(
      textsOf(question)
        .slice(0, NAMES_MAX)
        .map(async (name) => heldAs(name, await engine.inspect(checked(name), signal))),
    ),
  )
  reports.offer(REGISTRY, (question, _from, signal) => {
    const { name, login } = fieldsOf(question)
    return engine.lookUp(checked(name), (login ?? null) as RegistryLogin | null, REGISTRY_MS, signal)
  })
}

/** For each name, what the hosts have under it, in their order; and the hosts that did not say. Never rejects. */
export async function askHoldings(
  reports: Reports,
  hosts: readonly ImageHost[],
  names: readonly string[],
  signal: AbortSignal,
): Promise<{
  readonly of: (name: string) => readonly NamedImageOnHost[]
  readonly silent: readonly string[]
}> {
  const { answers } = await reports.askAll(
    hosts.filter(({ isAlive }) => isAlive),
    {
      name: HOLDINGS,
      question: () => names,
      read: (answer, host) => (answer as readonly unknown[]).map((each) => readHeld(each, host.name)),
      timeoutMs: HOLDINGS_MS,
      isPatient: true,
      signal,
    },
  )
  return {
    of: (name) => [...answers.values()].flatMap((all) => all[names.indexOf(name)] ?? []),
    silent: hosts.filter((host) => !answers.has(host)).map(({ name }) => name),
  }
}

/** Has the engine of one host ask a registry. Never rejects. */
export async function askRegistry(
  reports: Reports,
  host: ImageHost,
  question: { readonly name: string; readonly login: RegistryLogin | null },
  signal: AbortSignal,
): Promise<RegistryAnswer> {
  const options = { timeoutMs: REGISTRY_MS + 2000, signal }
  const answer = await reports.ask(host.id, REGISTRY, question, options).catch(() => null)
  const { kind, digest, platforms, reason, isUnasked } = fieldsOf(answer)
  if (kind === 'found' && DIGEST.test(String(digest)))
    return { kind, digest: String(digest), platforms: textsOf(platforms) }
  if (kind === 'missing' || kind === 'denied' || kind === 'wrong-login' || kind === 'unreachable')
    return { kind, reason: String(reason), ...(isUnasked === true && { isUnasked }) }
  return { kind: 'unreachable', reason: `${host.name}, which was to ask it, does not answer` }
}

function checked(name: unknown): string {
  if (typeof name === 'string' && parseName(name) !== null) return name
  throw new Error('that is no name of an image')
}

function heldAs(name: string, image: LocalImage | null): Omit<NamedImageOnHost, 'node'> | null {
  const wanted = parseName(name)
  if (image === null || wanted === null) return null
  const { id, content, platform, createdMs, pulledAs, hidesOrigin, lacksPlatforms, volumes } = image
  const isPulled =
    wanted.digest !== null ||
    pulledAs.map(parseName).some((each) => each && repositoryOf(each) === repositoryOf(wanted))
  const doubtfulDigest = hidesOrigin && !isPulled ? id : null
  const isBuilt = !isPulled && !hidesOrigin
  return { content, platform, createdMs, isBuilt, doubtfulDigest, lacksPlatforms, volumes }
}

function readHeld(answer: unknown, node: string): NamedImageOnHost | null {
  const { content, platform, createdMs, isBuilt, doubtfulDigest, lacksPlatforms, volumes } = fieldsOf(answer)
  if (!DIGEST.test(`sha256:${content}`)) return null
  return {
    node,
    content: String(content),
    platform: String(platform),
    createdMs: Number(createdMs) || 0,
    isBuilt: isBuilt === true,
    doubtfulDigest: DIGEST.test(String(doubtfulDigest)) ? String(doubtfulDigest) : null,
    lacksPlatforms: lacksPlatforms === true,
    volumes: Array.isArray(volumes) ? textsOf(volumes) : null,
  }
}
