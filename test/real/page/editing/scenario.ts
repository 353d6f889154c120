import t from 'tap'
import type { ProjectDetail } from '../../../../agent/features/projects/contract/answers.ts'
import { until } from '../../../until.ts'
import { visit } from '../../retries/traefik.ts'
import { startHosts } from '../projects/hosts.ts'
import { type Looks, launch } from '../visitor.ts'
import { Author } from './author.ts'
import { otherBeginnings } from './beginnings.ts'

const MARKUP = '<img src=x onerror=alert(1)>'
const SHOP = `# The shop ${MARKUP}
services:
  web:
    image: localhost/bb:1
    command: [sh, -c, 'busybox mkdir -p /www; echo first $$WORD $$KEY >/www/index.html; exec httpd -f -h /www']
    env_file: .env
    ports: ['80']
    volumes: [orders:/data]
    stop_signal: SIGKILL
volumes: { orders: }
x-constellation:
  deploy:
    on: n1,n2 # the first is faster
    copies: 1
`
const LOOKS: Looks = [
  [390, 'dark'],
  [1280, 'light'],
]
const FILES = 'projects/shop?tab=files'
const host = 'shop.example.com'
const SLOW = { timeout: 300_000 }

t.setTimeout(900_000)
t.test('a project is created, edited and deployed in the page', { timeout: 890_000 }, async (t) => {
  const hosts = await startHosts(t)
  const { n1, secret, tokenWith } = hosts
  const port = n1.ports.http
  const browser = await launch()
  t.teardown(() => browser.close())
  const ann = await Author.signIn(browser, port, secret, 'projects')
  const { page } = ann
  const project = () => n1.json<ProjectDetail>(`/api/v1/projects/shop?token=${secret}`)
  const serves = (text: string) =>
    until(async () => (await visit({ host })).text.trim() === text, { within: 60_000, why: text })

  await t.test('a pasted file and an env file', SLOW, async (t) => {
    await ann.press('New project')
    await page.fill('[name=project]', 'shop')
    await ann.paste(SHOP)
    await ann.press('Add a file')
    await ann.confirm('Add', { path: '.env' })
    await page.getByRole('textbox', { name: '.env' }).waitFor()
    await ann.paste('WORD=tulip\nKEY=sesame\n')
    await ann.review(/Deploy version 1 of shop.*compose.yaml added.*shop, version 1 on n1/)
    t.match(await ann.deploy(), /Done.*version 1/)
    await ann.close()
  })

  await t.test('a domain, a standby and a backup, by the switches', SLOW, async (t) => {
    await ann.press('Add domains')
    await ann.confirm('Show the plan', { domains: host })
    await ann.sees(/\+ +domains:.*shop.example.com.*leads to web:80/, 'dialog')
    t.match(await ann.deploy(), /Done.*shop.example.com/s)
    await ann.close()
    await serves('first tulip sesame')
    await ann.tab('History')
    await ann.press('Roll back to 1')
    await ann.sees('no longer reach it at shop.example.com', 'dialog')
    await ann.close()
    await ann.tab('Summary')

    await ann.press('Turn on standby')
    await ann.confirm('Show the plan')
    await ann.sees(/\+ +standby: true.*Survives/, 'dialog')
    await ann.inspect(t, 'standby-plan', LOOKS)
    t.match(await ann.deploy(), /Done/)
    await ann.close()
    t.match((await project()).standby, { holder: 'n1', node: 'n2' })

    // Whoever leaves without storing the password is asked again.
    for (const leaves of [true, false]) {
      await ann.press('Add backups')
      await ann.confirm('Show the plan', { targets: 'n2' })
      await ann.sees(/\+ +backup:/, 'dialog')
      await ann.confirm('Deploy')
      await ann.sees(/Store the password.*([\da-f]{8}-){4}/, 'dialog')
      if (leaves) await ann.close()
    }
    await ann.inspect(t, 'password', LOOKS)
    await page.check('dialog [name=stored]')
    t.match(await ann.deploy(), /Done.*A backup to n2 follows/s)
    await ann.close()
    await until(async () => (await project()).backups.tasks.some(({ lastOk }) => lastOk), {
      within: 120_000,
    })
    await ann.sees(/Domains\s+shop.example.com.*Standby\s+on.*Confirmed writes\s+off.*Backups\s+n2/)
    await ann.inspect(t, 'switches', LOOKS)
    await ann.tab('Files')
    t.match(await ann.text(), `# The shop ${MARKUP}\n`, 'markup stays text')
    t.match(await ann.text(), 'on: n1,n2 # the first is faster', 'the switches keep comments')
  })

  await t.test('values of env files come only when asked for, and untouched ones stay', SLOW, async (t) => {
    const bodies: Promise<string>[] = []
    page.on(
      'response',
      (answer) => answer.url().includes('/compose') && bodies.push(answer.text().catch(() => '')),
    )
    await page.reload()
    await ann.openFile('.env')
    await page.getByRole('button', { name: 'Show WORD' }).waitFor()
    await ann.editor.focus()
    await page.keyboard.press('Tab')
    await page.keyboard.press('Enter')
    await page.getByRole('button', { name: 'Hide WORD' }).waitFor()
    t.match(await ann.text(), /^WORD=tulip.*\nKEY=•+Show/)
    t.ok(
      await page.getByRole('button', { name: 'Review and deploy' }).isDisabled(),
      'showing changes nothing',
    )
    await page.getByRole('button', { name: 'Edit WORD' }).press('Enter')
    await page.keyboard.type('s')
    await ann.review(/\.env changed.*\+WORD=/)
    t.notMatch(await page.innerText('dialog'), 'tulip')
    t.match(await ann.deploy(), /Done/)
    await ann.close()
    await serves('first tulips sesame')
    t.notMatch((await Promise.all(bodies)).join(), 'sesame')
  })

  await t.test('an edit that breaks it goes back, and is not lost', SLOW, async (t) => {
    await ann.openFile('compose.yaml')
    await ann.replace('exec httpd -f', `echo "${MARKUP}"; exit 7; httpd`)
    await ann.tab('Logs')
    await ann.tab('Files')
    t.match(await ann.text(), 'exit 7', 'the edit outlives a change of tab')
    await ann.review(/-.*exec httpd.*\+.*exit 7.*Changes.*Downtime/)
    await ann.inspect(t, 'plan', LOOKS)
    const said = await ann.deploy()
    t.match(said, /Version \d failed.*version \d runs again/s)
    t.match(said, MARKUP, 'with the last lines of the container')
    await ann.inspect(t, 'failed', LOOKS)
    await ann.close()
    await serves('first tulips sesame')
    await ann.sees(/Your edit has failed as version/)
    t.notMatch(await ann.text(), 'exit 7')
    await ann.press('Get the edit back')
    await ann.editor.filter({ hasText: 'exit 7' }).waitFor()
    t.notMatch(await page.innerText('main'), 'While you were editing')
    await ann.press('Discard')
    await ann.confirm('Discard')
    await ann.editor.filter({ hasNotText: 'exit 7' }).waitFor()
  })

  await t.test('of two people, the second sees the conflict', SLOW, async (t) => {
    const bob = await Author.signIn(browser, port, await tokenWith('bob', 'project = "write"'), FILES)
    await bob.replace('echo first', 'echo bob')
    await bob.replace('# The shop', '# Our shop')
    await ann.replace('echo first', 'echo ann')
    await ann.review(/\+.*echo ann/)
    await bob.review(/\+.*echo bob/)
    t.match(await bob.deploy(), /Done/)
    await bob.page.close()
    await ann.confirm('Deploy')
    await ann.sees(/Nothing was deployed.*version \d+ by .* is in force\. Your text is kept/, 'dialog')
    t.same(await page.locator('dialog button').allInnerTexts(), ['Close'])
    await ann.close()
    await serves('bob tulips sesame')
    await ann.sees(/While you were editing, .* has deployed version/)
    t.match(await ann.text(), 'echo ann')
    await ann.press('Compare and merge')
    await ann.sees(/\+# Our shop.*\+.*echo bob.*Both of you/, 'dialog')
    await ann.confirm('Merge')
    await ann.editor.filter({ hasText: '<<<<<<< yours' }).waitFor()
    await ann.press('Review and deploy')
    await ann.sees('compose.yaml:5 a conflict is left')
    await ann.replace(/<{7} yours\n(.*\n)=+\n.*\n>{7}.*\n/, '$1')
    await ann.review(/-.*echo bob.*\+.*echo ann/)
    t.match(await ann.deploy(), /Done/)
    await ann.close()
    await serves('ann tulips sesame')
    t.match(await ann.text(), '# Our shop')
    ann.excuse(/status of 409/)
    t.same([ann.complaints, bob.complaints], [[], []])
  })

  await otherBeginnings(t, hosts, ann, LOOKS)

  await t.test('confirmed writes, by their switch', SLOW, async (t) => {
    await ann.go('projects/shop')
    await ann.press('Turn on confirmed writes')
    await ann.confirm('Show the plan')
    await ann.sees(/\+ +confirm_writes: true.*Loses.*the published port/, 'dialog')
    await page.fill('dialog [name=losses]', 'shop')
    t.match(await ann.deploy(), /Done/)
    await ann.close()
    await ann.sees(/Confirmed writes\s+on/)
    t.ok((await project()).standby.writes)
  })
})
