import type { Lab } from '../lab.ts'
import { type Outcome, playScenes } from '../scenes.ts'
import { RENEWALS } from './renewals.ts'
import { SecureSite, type SiteOptions } from './site.ts'
import { STANDARD } from './standard.ts'

/** For the command line, where it stands among the rows. */
export const CERTIFICATES = {
  name: 'certificates',
  what: 'docs/reference/certificates.md with pebble and BIND, then two renewals for each round while holders die',
}

interface Plan extends SiteOptions {
  readonly isShort: boolean
  /** Gets what runs beside the hosts. The caller closes it. */
  readonly open: Set<Pick<Lab, 'close'>>
}

/** Plays the scenes on hosts that have followed the quick start. They are of no use for other rows afterwards. */
export function playCertificates(lab: Lab, plan: Plan): Promise<Outcome[]> {
  const options = { ...plan, tell: (line: string) => plan.tell(`${CERTIFICATES.name}: ${line}`) }
  const site = new SecureSite(lab, options)
  plan.open.add(site)
  return playScenes(site, [...STANDARD, RENEWALS], options)
}
