import type { Group } from '../projects/groups.ts'
import { ADMISSION } from './admission.ts'
import { APPS } from './apps/scenes.ts'
import { WORKFLOWS } from './workflows.ts'

/** For the command line, where it stands among the rows. */
export const TRUST = { name: 'trust', what: 'all groups that begin with trust-' }

export const TRUST_GROUPS: readonly Group[] = [
  { name: 'trust-admission', what: 'cosign and Trivy judge images', scenes: ADMISSION },
  { name: 'trust-workflows', what: 'the CI workflows and a CPU profile, through ssh', scenes: WORKFLOWS },
  {
    name: 'trust-apps',
    what: 'the applications of examples/, through a power cut and a restore',
    scenes: APPS,
  },
]
