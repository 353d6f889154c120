// @long: run by `npm run test:long`

import { runOnEtcd } from './run.ts'

await runOnEtcd(() => import('../consul-api.test.ts'))
