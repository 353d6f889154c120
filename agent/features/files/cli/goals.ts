import { short } from '../../../../providers/sources/source.ts'
import { abridged } from '../../../../runtime/text.ts'
import { counted } from '../../../findings/words.ts'
import type { HostState, SourceDetail } from '../api/answers.ts'

/** How a change has ended. `open`: it is not done, and may still be. */
export interface Verdict {
  readonly result: 'done' | 'failed' | 'open'
  readonly text: string
  /** It counts only if it lasts, because a host tries again, and its error may be about the revision before. */
  readonly isDoubtful?: boolean
}

/** Null while the change is under way. */
export type Goal = (source: SourceDetail) => Verdict | null

const NAMED_MAX = 3

/** Every host that runs has the current revision, also in its folders. A host that is down is named, and not waited for. */
export const onAllHosts: Goal = ({ name, hosts, text }) => {
  if (hosts.some(({ state }) => state === 'behind')) return null
  const others = hosts.filter(({ state }) => state !== 'current' && state !== 'off')
  const told = [text, ...(others.length > 0 ? [abridged(others.map(lineOf), NAMED_MAX)] : [])].join('; ')
  const has = (wanted: HostState['state']): boolean => others.some(({ state }) => state === wanted)
  if (has('failed')) return { result: 'failed', text: told, isDoubtful: true }
  if (has('silent'))
    return {
      result: 'open',
      text: `${told}; \`constellation files list ${name}\` shows more`,
      isDoubtful: true,
    }
  return { result: 'done', text: told }
}

/** The current revision would outlast the loss of one host, as far as there is another one. */
export const onTwoHosts: Goal = (source) => {
  const id = source.revision?.id
  const holders = source.hosts.filter(({ revision }) => revision === id).length
  const awaited = source.hosts.filter(
    ({ state, revision }) => revision !== id && ['behind', 'failed', 'silent'].includes(state),
  )
  if (id === undefined || (holders < 2 && awaited.length > 0)) return onAllHosts(source)
  return { result: 'done', text: `${short(id)} is on ${counted(holders, 'host')}; any others follow` }
}

/** The fetch that was asked for has succeeded, and then as `onAllHosts`. */
export const fetchedToAllHosts: Goal = (source) => {
  const { fetch, revision, hosts, isRolledBack } = source
  if (fetch?.isPending === true) {
    if (hosts.some(({ state }) => !['off', 'older', 'down'].includes(state))) return null
    return { result: 'open', text: 'no host that runs can fetch; set files.copies on one', isDoubtful: true }
  }
  if (!fetch?.error) {
    const verdict = onAllHosts(source)
    if (verdict === null || !isRolledBack) return verdict
    return { ...verdict, text: `${verdict.text}; the origin has not changed, so the rollback stays` }
  }
  const stays =
    revision === null
      ? 'the source stays: `files add --replace` corrects it, and `files remove` ends it'
      : `the hosts stay on ${short(revision.id)}`
  return { result: 'failed', text: `${fetch.error} (${stays})` }
}

function lineOf({ node, text }: HostState): string {
  return `${node}: ${text}`
}
