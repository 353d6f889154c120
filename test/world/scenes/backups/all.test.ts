// @long
/* One process plays all scenes of backups, so that the product is loaded and compiled once. */

import './damage.ts'
import './faults.ts'
import './groups.ts'
import './losses.ts'
import './new-clusters.ts'
import './schedules.ts'
import './set-back.ts'
import './settings.ts'
import './standbys.ts'
import './targets.ts'
import './verifications.ts'
