import { short } from '../../../../providers/sources/source.ts'
import { counted } from '../../../../runtime/words.ts'
import type { HostState, SourceDetail } from '../api/answers.ts'
import { commandLogText, hasCommandFailed } from '../sync/causes.ts'
import { hostTexts } from './words.ts'

/** How a change has ended. `open`: it is not done, and may still be. */
export interface SourceWatchVerdict {
  readonly result: 'done' | 'failed' | 'open'
  readonly text: string
  /** It counts only if it lasts, because a host tries again, and its error may be about the revision before. */
  readonly isTentative?: boolean
  /** It must outlast the pause after which a host tries to copy again. */
  readonly awaitsRetry?: boolean
}

/** Null while the change is under way. */
export type SourceWatchGoal = (source: SourceDetail) => SourceWatchVerdict | null

const NAMED_MAX = 3

/** Every host that runs has the current revision, also in its folders. A host that is down and a sync that was stopped are named, and not waited for. */
export const onAllHosts: SourceWatchGoal = ({ name, hosts, text }) => {
  if (hosts.some(({ state }) => state === 'behind')) return null
  const others = hosts.filter(({ state }) => state !== 'current' && state !== 'off')
  // Failures first, because only a few are named.
  const lines = hostTexts(
    others.toSorted((a, b) => Number(b.state === 'failed') - Number(a.state === 'failed')),
  )
  const more = lines.length > NAMED_MAX ? [`\`constellation files list ${name}\` shows the others`] : []
  const told = [text, ...lines.slice(0, NAMED_MAX), ...more].join('; ')
  const has = (wanted: HostState['state']): boolean => others.some(({ state }) => state === wanted)
  if (has('failed')) {
    const log = hosts.some(({ targets }) => targets.some(hasCommandFailed))
      ? `. See ${commandLogText(name)}`
      : ''
    // Files that were lost and come again make no new revision, so nothing wakes the hosts that have asked in vain.
    const awaitsRetry = hosts.some(({ error }) => error)
    return { result: 'failed', text: told + log, isTentative: true, awaitsRetry }
  }
  if (has('silent'))
    return {
      result: 'open',
      text: `${told}; \`constellation files list ${name}\` shows more`,
      isTentative: true,
    }
  return { result: 'done', text: told }
}

/** The current revision would outlast the loss of one host, as far as there is another one. */
export const onTwoHosts: SourceWatchGoal = (source) => {
  const id = source.revision?.id
  const holders = source.hosts.filter(({ revision }) => revision === id).length
  const awaited = source.hosts.filter(
    ({ state, revision }) => revision !== id && ['behind', 'failed', 'silent'].includes(state),
  )
  if (id === undefined || (holders < 2 && awaited.length > 0)) return onAllHosts(source)
  return { result: 'done', text: `${short(id)} is on ${counted(holders, 'host')}; any others follow` }
}

/** The fetch that was asked for has succeeded, and then as `onAllHosts`. */
export const fetchedToAllHosts: SourceWatchGoal = (source) => {
  const { fetch, revision, hosts, isRolledBack } = source
  if (fetch?.isPending === true) {
    if (hosts.some(({ state }) => !['off', 'older', 'down'].includes(state))) return null
    return { result: 'open', text: 'no host that runs can fetch; set files.copies on one', isTentative: true }
  }
  if (!fetch?.error) {
    const verdict = onAllHosts(source)
    if (verdict === null || !isRolledBack) return verdict
    return { ...verdict, text: `${verdict.text}; the origin has not changed, so the rollback stays` }
  }
  const stays =
    revision === null
      ? 'the source stays: `files add --replace` corrects it, and `files remove` ends it'
      : `${hosts.some((host) => host.revision === revision.id) ? 'the hosts stay on' : 'no host has'} ${short(revision.id)}`
  return { result: 'failed', text: `${fetch.error} (${stays})` }
}
