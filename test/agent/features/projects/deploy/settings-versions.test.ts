/* Where the settings in the file meet versions: jobs, automatic updates, the history and failures. */

import { SEALED } from '../../../../../providers/projects/model/store.ts'
import { until } from '../../../../until.ts'
import { t } from '../../../../world/tap.ts'
import { requestOf, WITH_DB, withKey } from '../api/server.ts'
import { declaredSite, RIGHT } from '../backups/declared-site.ts'
import { copies, SHOP, SPLIT, splitSite } from '../groups/site.ts'

const SERVICES = 'db: { on: n1 }, web: { copies: 3 }'

t.test('a key that changes no setting runs no job, and is binding all the same', async (t) => {
  const { deploy, plan, root, settle, record, context } = await splitSite(t)
  await deploy(SHOP, SPLIT)
  const file = withKey(SHOP, '', SERVICES)
  t.same(await deploy(file), [], 'no host is told to do anything')
  t.has(await plan(file), { version: 1, changesNothing: true })
  t.notOk(new Set(context.store.usage.unused).has(SEALED.bundle + record().declared.bundle))
  t.has((await root('POST /api/v1/projects/shop--web/scale', copies(2))).json().nextDeploy, { undoes: true })
  await settle()
  const keyless = `${SHOP}x-constellation: { services: { ${SERVICES} } }`
  t.has(await plan(keyless), { settings: undefined, version: 2 }, 'the lines of the services are not new')
})

t.test('any other edit beside the key makes a version', async (t) => {
  const { put, settle } = await splitSite(t)
  const compose = `x-constellation: { deploy: { timezone: &zone UTC } }
services: { web: { image: nginx, environment: { TZ: *zone, API: 1.10 }, env_file: a.env } }\n`
  const versionWith = async (file: string, env = 'A=1') =>
    (await put(requestOf(file, { dryRun: true }, { 'a.env': env }))).json().plan.version
  await put(requestOf(compose, {}, { 'a.env': 'A=1' }))
  await settle()
  const same = compose.replace('timezone', 'copies: 1, timezone')
  t.equal(await versionWith(same), 1)
  t.equal(await versionWith(same, 'A=2'), 2)
  for (const [from, to] of [
    ['1.10', '"1.10"'],
    ['UTC', 'Asia/Tokyo'],
    ['copies: 1', 'copies: 2'],
  ])
    t.equal(await versionWith(same.replace(from, to)), 2, to)
})

t.test('the files of the last deploy outlast their version', async (t) => {
  const { deploy, change, record, context } = await splitSite(t)
  await deploy(WITH_DB)
  await deploy(withKey(WITH_DB.replace('nginx', 'caddy'), 'on: n1'), {}, /shop n1 2/)
  await change({ versions: record().versions.slice(0, 1) })
  t.same([...context.store.usage.unused], [])
})

t.test('automatic updates count the backups that the deploy leaves', async (t) => {
  const { deploy, plan } = await declaredSite(t)
  const [updates, backup] = ['auto_update: "03:00-05:00"', 'backup: { to: n3 }']
  const both = withKey(WITH_DB, `${updates}, ${backup}`)
  t.same((await plan(both, RIGHT)).refusals, [])
  await deploy(withKey(WITH_DB, backup), RIGHT)
  t.match((await plan(withKey(WITH_DB, updates))).refusals, [
    { where: 'compose.yaml:1', remedy: '`backup: { to: TARGET }`' },
  ])
  await deploy(both)
  t.match(
    JSON.stringify((await plan(withKey(WITH_DB, updates))).notes),
    'there is none until you add `backup:',
  )
})

t.test('a deploy that fails names the settings that stay changed', async (t) => {
  const { deploy, cli, record, settle } = await declaredSite(t)
  await deploy(withKey(WITH_DB, 'backup: { to: n3 }'), RIGHT)
  const folder = t.testdir({
    'compose.yaml': withKey(
      WITH_DB.replace('nginx', 'caddy'),
      'domains: ["a.example=web:80"], healthy_within: 30s',
    ),
  })
  const ended = cli(['deploy', folder, '--name', 'shop'])
  await until(() => record().rollout, { why: 'the deploy begins' })
  await settle(/shop n1 2/)
  t.match(await ended, { code: 1, shown: /A rollback does not undo these settings: healthy_within\. / })
  t.equal(record().current, 1)
})
