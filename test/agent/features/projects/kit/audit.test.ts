import { until } from '../../../../until.ts'
import { t } from '../../../../world/tap.ts'
import { recording } from '../../../security/audit/recording.ts'
import { projectServer, requestOf, WEB } from '../api/server.ts'
import { clusterWithTargets } from '../backups/cluster-with-targets.ts'

t.test(
  'the kit and a checkout are audited even without access control, and without their contents',
  async (t) => {
    const { auditLog, found } = recording(t, { to: 'auto' })
    const { run, configure, root, anonymous } = await clusterWithTargets(
      t,
      undefined,
      await projectServer(t, { auditLog }),
    )
    await run(requestOf(WEB, {}, { '.env': 'A=hunter2' }))
    await configure('shop', { to: { address: 'n3', password: 'hunter2' } }, {})
    const { page } = (await root('GET /api/v1/recovery-kit')).json()
    await anonymous('GET /api/v1/recovery-kit')
    await root('POST /api/v1/recovery-kit/check', { page })
    await root('POST /api/v1/projects/shop/checkout', {})
    const lines = await until(async () => {
      const all = (await found()).filter(({ path }) => /kit|checkout/.test(String(path)))
      return all.length === 4 && all
    })
    t.same(lines.map(({ path, outcome }) => `${path} ${outcome}`).sort(), [
      '/api/v1/projects/shop/checkout ok',
      '/api/v1/recovery-kit denied',
      '/api/v1/recovery-kit ok',
      '/api/v1/recovery-kit/check ok',
    ])
    t.notMatch(JSON.stringify(lines), /hunter2/)
  },
)
