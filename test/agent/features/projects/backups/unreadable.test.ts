import t from 'tap'
import { releasePlan } from '../../../../../agent/features/projects/release/plan.ts'
import { WITH_DB } from '../api/server.ts'
import { declaredSite, fileWith, RIGHT } from './declared-site.ts'

t.test('a deploy, a release and a removal warn of backups that cannot be read', async (t) => {
  const { deploy, plan, cli, runBackup, loseTarget, context, record } = await declaredSite(t)
  const file = fileWith('backup: { to: n3 }')
  const inspection = { target: { node: 'n1', folder: '/srv' }, variables: [], places: {}, notes: [] }
  const warned = async () =>
    [
      (await plan(file)).backup,
      (await plan(WITH_DB)).backup,
      releasePlan(context, [record()], inspection).notes,
      (await cli(['projects', 'remove', 'shop', '--volumes'])).shown,
    ].map((text) => String(text).includes('the backups in n3 cannot be read'))
  await deploy(file, RIGHT)
  await runBackup()
  t.same(await warned(), [false, false, false, false])
  loseTarget()
  t.same(await warned(), [true, true, true, true])
})
