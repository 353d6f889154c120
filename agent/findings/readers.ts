import type { Right } from '../security/access/caller.ts'
import type { Diagnosis } from './diagnosis.ts'
import type { Finding } from './finding.ts'
import type { ApplicationOutage } from './outages.ts'

/** The checks whose details need a right on everything of its kind: they quote images, errors of Compose, URLs and paths. */
const GUARDED: ReadonlyMap<string, Right> = new Map([
  ['projects', 'project:read'],
  ['sources', 'files:read'],
])

/** The findings without the details that a reader may not have. What is wrong and what to do is never held back. */
export function shownTo<D extends Pick<Diagnosis, 'findings' | 'hidden'>>(
  diagnosis: D,
  may: (right: Right) => boolean,
): D {
  const brief = <F extends Finding>(finding: F): F => {
    const { summary, detail: _, ...rest } = finding
    const right = GUARDED.get(finding.check)
    return right === undefined || summary === undefined || may(right)
      ? finding
      : ({ ...rest, seen: summary } as F)
  }
  return { ...diagnosis, findings: diagnosis.findings.map(brief), hidden: diagnosis.hidden.map(brief) }
}

/** The outages without the causes that a reader may not have, since those quote what the hosts report about projects. */
export function outagesShownTo(
  outages: readonly ApplicationOutage[],
  may: (right: Right) => boolean,
): readonly ApplicationOutage[] {
  return outages.map((outage) => {
    const { kind, name, state } = outage
    return kind !== 'project' || may('project:read')
      ? outage
      : { kind, name, state, cause: 'a token with project:read sees the cause' }
  })
}
