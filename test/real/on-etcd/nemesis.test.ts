// @long: run by `npm run test:long`

import { runOnEtcd } from './run.ts'

await runOnEtcd(() => import('../../nemesis/nemesis.test.ts'))
