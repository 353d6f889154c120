// @long
/* These scenes share one process, since loading the product takes as long as two of them. */

import './voters.ts'
import './identities.ts'
import './notifications.ts'
