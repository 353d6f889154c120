// @long
/* One process plays all scenes of standbys, because loading the product and compiling it costs as much as three of them. */

import './confirmed.ts'
import './neighbours.ts'
import './planned.ts'
import './later-items.ts'
import './takeovers.ts'
import './silent-agent.ts'
import './failed-starts.ts'
import './groups.ts'
import './leaving.ts'
import './former-pools.ts'
import './sick-docker.ts'
import './two-hosts.ts'
import './chaos.ts'
import './shutdowns.ts'
import './map.ts'
import './edits.ts'
