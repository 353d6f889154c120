// @long
/* A rolling update loses no request. The application drops its open requests at SIGTERM, and no proxy repeats a POST. */

import t from 'tap'
import { app } from '../../project.ts'
import { type Visits, whileVisiting } from '../../visitor.ts'
import { type Site, withSite } from './site.ts'

const NONE_LOST = 'no request is lost'

function fileOf(mark: string, more: object = {}) {
  return { services: { web: app(mark, { environment: { START_MS: '1000' }, ...more }) } }
}

function whilePosting(site: Site, work: () => Promise<unknown>): Promise<Visits> {
  return whileVisiting(site.servers, ['shop.test/'], work, { everyMs: 200, method: 'POST' })
}

t.test('the only copy is replaced', async (t) => {
  await withSite(2, async (site) => {
    await site.deploy(fileOf('one'), '--on n1 --domain shop.test=web:80')
    const { failures, answers } = await whilePosting(site, () => site.deploy(fileOf('two')))
    t.strictSame(failures, [], NONE_LOST)
    t.strictSame(answers, ['200 one', '200 two'])
    t.equal(await site.answers('shop.test/'), '200 two')
  })
})

t.test('copies with a fixed port take turns, also for a bad version', async (t) => {
  await withSite(2, async (site) => {
    const fixed = { ports: ['8080:80'] }
    // Retries would hide a copy that stops while it is in the routes.
    await site.server.must('settings set providers.traefik.retries false')
    await site.deploy(fileOf('one', fixed), '--copies 2 --domain shop.test --no-unpublish')
    const { failures, answers } = await whilePosting(site, async () => {
      await site.deploy(fileOf('two', fixed))
      t.match(await site.tryDeploy(fileOf('bad', { ...fixed, command: ['app', 'exit', '1'] })), { code: 1 })
    })
    t.strictSame(failures, [], NONE_LOST)
    t.strictSame(answers, ['200 one', '200 two'])
    t.equal(await site.answers('shop.test/'), '200 two')
  })
})
