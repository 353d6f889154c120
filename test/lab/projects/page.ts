/* A project from its first deploy to its removal, in Chromium and by keyboard. */
import assert from 'node:assert/strict'
import type { Visitor } from '../../real/page/visitor.ts'
import type { Scene } from '../scenes.ts'
import { withPage } from './browser.ts'
import type { ProjectSite } from './site.ts'

const compose = (word: string): string => `services:
  talk:
    image: nginx
    init: true
    command: [sh, -c, 'echo "<b>${word}</b> $$(wc -c </run/secrets/password)"; exec sleep 1000']
    secrets: [password]
secrets:
  password: { external: true }
x-constellation: { deploy: { on: n1 } }
`

export const PAGE: readonly Scene<ProjectSite>[] = [
  {
    what: 'the web UI sets a secret, deploys, updates, rolls back, moves, scales, stops and removes',
    isShort: true,
    play: (site) => withPage(site, (visitor) => tour(site, visitor)),
  },
]

async function tour(site: ProjectSite, visitor: Visitor): Promise<void> {
  const inspect = (name: string) => visitor.inspect({ same: assert.deepEqual }, name)
  const act = async (button: string, verb = button, fields = {}) => {
    await visitor.press(button)
    await visitor.confirm(verb, fields)
    await visitor.page.waitForSelector('dialog', { state: 'detached' })
  }
  const { page } = visitor
  const plan = async (word: string) => {
    await page.locator('.cm-content').press('Control+a')
    await page.keyboard.insertText(compose(word))
    await visitor.press('Review and deploy')
  }
  const finish = async (verb: string) => {
    await visitor.confirm(verb)
    await page.waitForSelector('dialog .ending', { timeout: 120_000 })
    await visitor.sees('Done', 'dialog .ending')
    await visitor.press('Close', 'dialog')
  }
  await visitor.go('projects')
  await visitor.press('New project')
  await page.fill('[name=project]', 'talk')
  await plan('first')
  await visitor.sees(/compose.yaml:2 the secret "password" is not set/)
  await inspect('project-refused')
  await visitor.go('projects')
  await act('New secret', 'Save', { name: 'password', value: 'seven 7' })

  await visitor.press('New project')
  await visitor.press('Review and deploy')
  await visitor.sees(/Deploy version 1 of talk.*talk, version 1 on n1/, 'dialog')
  await inspect('project-plan')
  await finish('Deploy')
  await visitor.tab('Logs')
  await visitor.sees(/running version 1 on n1.*talk@n1 +<b>first<\/b> 7/)
  await visitor.tab('Files')
  await plan('second')
  await visitor.sees('Deploy version 2', 'dialog')
  await finish('Deploy')
  await visitor.sees(/running version 2 on n1/)
  await visitor.tab('History')
  await visitor.press('Roll back to 1')
  await finish('Roll back')
  await visitor.sees(/running version 3 on n1.*rollback to 1/)
  await visitor.tab('Logs')
  await visitor.sees(/<b>second.*<b>first/)
  await visitor.tab('Summary')
  await inspect('project')

  await visitor.press('Move from n1')
  await visitor.confirm('Move')
  await visitor.sees(/^Done/, 'dialog .ending')
  await visitor.press('Close', 'dialog')
  await visitor.sees(/running version 3 on n2/)
  assert.ok('n2' in (await site.running('talk')))
  await visitor.press('Scale')
  await visitor.confirm('Scale', { copies: '2' })
  await visitor.sees('each copy needs a host of its own', 'dialog')
  await visitor.press('Cancel', 'dialog')
  await act('Stop')
  await visitor.sees('nothing runs, and its data are kept')
  await visitor.go('projects')
  await visitor.sees(/talk\s+stopped.*password\s+Used by talk/)
  await inspect('projects')

  await visitor.press('talk')
  await act('Remove')
  await visitor.sees('There is none yet')
  await act('Remove password', 'Remove')
  await visitor.sees('There are none.')
  assert.deepEqual(await site.running('talk'), {})
  visitor.excuse(/status of (422|404)/)
  assert.deepEqual(visitor.complaints, [])
}
