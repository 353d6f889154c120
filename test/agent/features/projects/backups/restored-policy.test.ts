import t, { type Test } from 'tap'
import { requestOf, WEB, withKey } from '../api/server.ts'
import { clusterWithTargets } from './cluster-with-targets.ts'

const [by, from] = ['ann', { address: 'n3', password: 'right' }]
const S3 = 's3:https://s3.example.com/bucket'
const AT = { hour: 3, minute: 0, timeZone: 'Europe/Berlin' }
const SETTINGS = { everyMs: 21_600_000, verifyEveryMs: null, keep: { daily: 3, yearly: 5 } }

async function lostCluster(t: Test) {
  const lost = await clusterWithTargets(t)
  await lost.run(requestOf(WEB))
  await lost.configure('shop', { to: from, ...SETTINGS, at: AT }, {})
  return lost
}

t.test('a restore in a new cluster brings back the schedule, the time and the retention', async (t) => {
  const lost = await lostCluster(t)
  await lost.backUp()
  const { restore, store } = await clusterWithTargets(t, lost.repositories)
  const { notes } = await restore('shop', { by, from }, {})
  t.has(store.backups.values.get('shop'), { at: AT, targets: [{ address: 'n3', ...SETTINGS }] })
  t.equal(store.backups.values.get('shop').targets[0].declinesVerification, true)
  t.match(notes.join(), /Backups to n3 resume at once.*every 6 hours.*\(Europe\/Berlin\).*5 yearly/)
})

t.test('an older backup comes back with the settings of the newest', async (t) => {
  const lost = await lostCluster(t)
  await lost.backUp()
  await lost.configure('shop', { keep: { yearly: 10 } }, {})
  await lost.backUp()
  const { restore, store } = await clusterWithTargets(t, lost.repositories)
  await restore('shop', { by, from, backup: 'b0' }, {})
  t.same(store.backups.values.get('shop').targets[0].keep, { yearly: 10 })
})

t.test('other targets come back if the cluster can open them, and the preview names the rest', async (t) => {
  const lost = await lostCluster(t)
  await lost.root('PUT /api/v1/secrets/keys', 'id:hunter2')
  for (const to of [
    { address: 'n2' },
    { address: S3, secret: 'keys' },
    { address: '/usb', password: 'other' },
  ])
    await lost.configure('shop', { to }, {})
  await lost.backUp()
  t.notMatch(JSON.stringify(lost.repositories.get('n3/shop').manifests), /hunter2|right|"other"/)
  const { restore, store, root } = await clusterWithTargets(t, lost.repositories)
  const preview = async () => (await restore('shop', { by, from, dryRun: true }, {})).notes.join('\n')
  t.match(await preview(), /the secret "keys" is not set.*--secret keys --keep 7d,4w,6m/)
  t.match(await preview(), /lacks its password.*--to \/usb --password-file FILE/)
  await root('PUT /api/v1/secrets/keys', 'id:hunter2')
  await restore('shop', { by, from }, {})
  t.same(
    store.backups.values
      .get('shop')
      .targets.map(({ address, password }) => `${address} ${store.secretValue(password)}`),
    ['n3 right', 'n2 right', `${S3} right`],
  )
})

t.test(
  'route_rollback comes back with a project, also if a later deploy has changed only that line',
  async (t) => {
    for (const [lines, expected] of [
      [['route_rollback: false'], true],
      [['', 'route_rollback: false'], true],
      [['route_rollback: false', ''], undefined],
    ] as const) {
      const lost = await lostCluster(t)
      for (const line of lines) await lost.run(requestOf(withKey(WEB, line)))
      await lost.backUp()
      const { restore, record, store } = await clusterWithTargets(t, lost.repositories)
      await restore('shop', { by, from }, {})
      const { keepsUnanswered, bundle } = record().declared
      t.same(
        [keepsUnanswered, store.bundle(bundle)],
        [expected, lost.store.bundle(lost.record().declared.bundle)],
      )
    }
  },
)
