// @long
/* One process plays all scenes of standbys, because loading the product and compiling it costs as much as three of them. */

import './confirmed.ts'
import './planned.ts'
import './takeovers.ts'
