// @long
/* These scenes share one process, since loading the product takes as long as two of them. */

import './moved.ts'
import './old-data.ts'
import './edits.ts'
import './checkouts.ts'
import './moves.ts'
