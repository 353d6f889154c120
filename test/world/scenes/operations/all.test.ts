// @long
/* What an operator does with running projects. The scenes share one process, since loading the product takes as long as one of them. */

import './jobs.ts'
import './what-if.ts'
import './drills.ts'
import './canaries.ts'
import './auto-updates.ts'
import './replacing.ts'
import './zones.ts'
