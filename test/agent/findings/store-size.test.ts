import { storeSizeFindings } from '../../../agent/findings/rules/settings.ts'
import { until } from '../../until.ts'
import { t } from '../../world/tap.ts'
import { localCluster } from '../local-cluster.ts'

const GIB = 2 ** 30

t.test('a store that no new node could get is a failure, also after its bound was lowered', async (t) => {
  t.same(storeSizeFindings(GIB - 1, GIB - 1), [])
  t.match(storeSizeFindings(1.25 * GIB, 2 * GIB), [{ code: 'store-too-large', severity: 'fail' }])
  t.match(storeSizeFindings(1.25 * GIB, GIB / 2), [{ severity: 'fail', seen: /holds 1342177280 bytes/ }])
})

t.test('an agent starts with a bound of 64 GiB, and warns until the remedy is followed', async (t) => {
  const { n1 } = await localCluster(t, ['n1'], { kv: { store_bytes_max: 64 * GIB } })
  const found = async () =>
    JSON.parse((await n1.run('status', '--json')).out).findings.filter(
      ({ code }: { code: string }) => code === 'store-too-large',
    )
  const [warning] = await found()
  t.match(warning, { severity: 'warn', seen: /is 68719476736/ })
  const [, remedy = ''] = /`constellation (.*?)`/.exec(warning.remedy) ?? []
  t.match(await n1.run(...remedy.split(' ')), { code: 0 })
  await until(async () => (await found()).length === 0, { why: found })
})
