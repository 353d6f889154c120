import type { Diagnosis } from './diagnosis.ts'
import type { Finding } from './finding.ts'

/** The check whose details quote what only `project:read` may see, such as names of images and errors of Compose. */
const GUARDED = 'projects'

/** The findings without the details that a reader may not have. What is wrong and what to do is never held back. */
export function shownTo<D extends Pick<Diagnosis, 'findings' | 'hidden'>>(
  diagnosis: D,
  mayReadProjects: boolean,
): D {
  if (mayReadProjects) return diagnosis
  return { ...diagnosis, findings: diagnosis.findings.map(brief), hidden: diagnosis.hidden.map(brief) }
}

function brief<F extends Finding>(finding: F): F {
  const { summary, detail: _, ...rest } = finding
  return finding.check === GUARDED && summary !== undefined ? ({ ...rest, seen: summary } as F) : finding
}
