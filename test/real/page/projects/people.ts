import t, { type Test } from 'tap'
import { ANN, startProvider } from '../../../agent/features/oidc/provider.ts'
import { until } from '../../../until.ts'
import { visit } from '../../retries/traefik.ts'
import { launch, Visitor } from '../visitor.ts'
import { startHosts } from './hosts.ts'

const shop = (word: string): string => `services:
  web:
    image: localhost/bb:1
    command:
      - sh
      - -c
      - |
        busybox mkdir -p /www/cgi-bin
        printf '#!/bin/sh\\necho "Status: 500 No"; echo' >/www/cgi-bin/fail
        busybox chmod +x /www/cgi-bin/fail
        echo ${word} edition
        exec httpd -f -h /www
    ports: ['8080:80']
    volumes: [orders:/data]
    stop_signal: SIGKILL
  report: { image: localhost/bb:1, command: [busybox, 'true'] }
volumes: { orders: }
x-constellation: { services: { report: { schedule: '0 3 1 1 *' } } }
`
const IDLE =
  "services: { app: { image: localhost/bb:1, command: [sleep, '999'], stop_signal: SIGKILL, network_mode: none } }"
const RULES = {
  readers: 'project "shop" { policy = "read" }',
  operators: 'project_prefix "shop" { policy = "operate" }\nproject "payroll" { policy = "read" }',
  owners: 'project = "write"',
}
const OPERATE = ['Scale', 'Stop', 'Restart on n1', 'Back up now', 'Roll back to 1', 'Run now report']
/** What each tab of `shop` shows once it has read its data. */
const TABS = {
  Summary: /Copies.*Protection/,
  Logs: 'second edition',
  Data: 'Backups and snapshots',
  History: /Versions.*Images.*job: report/,
  Figures: 'until now',
}
const host = 'shop.example.com'
const SLOW = { timeout: 300_000 }

t.setTimeout(700_000)
t.test('the pages of people with one project', { timeout: 690_000 }, async (t) => {
  const { n1, secret, cli, deploy, create } = await startHosts(t)
  await Promise.all([
    deploy('shop', shop('first'), `--on n1 --domain ${host}`).then(() =>
      deploy('shop', shop('second'), '--on n1'),
    ),
    deploy('payroll', IDLE, '--on n2').then(() => deploy('shop-worker', IDLE, '--on any')),
  ])
  await cli('projects backup shop --to n2 --verify-every never')
  for (const [Name, Rules] of Object.entries(RULES)) {
    await create('policy', { Name, Rules })
    await create('role', { Name, Policies: [{ Name }] })
  }
  const provider = await startProvider(t, { url: `http://127.0.0.1:${n1.ports.http}` })
  const groups = Object.fromEntries(Object.keys(RULES).map((name) => [name, [name]]))
  await n1.json(`/api/v1/access/oidc?token=${secret}`, {
    method: 'PUT',
    body: JSON.stringify({ ...provider.settings, groups }),
    timeoutMs: 20_000,
  })
  const browser = await launch()
  t.teardown(() => browser.close())
  const visitor = new Visitor(await browser.newPage(), n1.ports.http)
  const { page } = visitor
  page.setDefaultTimeout(60_000)

  /** Runs a scenario as a member of a group. No request of the page may fail in it. */
  const asOneOf = (
    group: keyof typeof RULES,
    place: string,
    sentence: string,
    scenario: (t: Test) => Promise<void>,
  ) =>
    t.test(sentence, SLOW, async (t) => {
      provider.account = { ...ANN, groups: [group] }
      if (page.url() !== 'about:blank') await page.evaluate(() => sessionStorage.clear())
      await page.goto('about:blank')
      await visitor.go(`sign-in/${encodeURIComponent(place)}`)
      await visitor.pressProvider()
      await page.waitForURL(/#\/projects/)
      await scenario(t)
      visitor.excuse(new RegExp(`^${provider.settings.issuer}`))
      t.same(visitor.complaints.splice(0), [])
    })
  const act = async (button: string, verb: string, notice: string, fields = {}): Promise<void> => {
    await visitor.press(button)
    await visitor.confirm(verb, fields)
    await visitor.sees(notice, '.notice')
  }
  const actionsOfAllTabs = async (): Promise<string[]> => {
    const all: string[] = []
    for (const [tab, text] of Object.entries(TABS)) {
      await visitor.tab(tab)
      await visitor.sees(text)
      all.push(...(await visitor.actions()))
    }
    return [...new Set(all)]
  }

  await asOneOf('readers', '', 'a reader sees one project, and no action', async (t) => {
    const isConfined = async (name: string): Promise<void> => {
      t.same(await visitor.actions(), [], name)
      t.notMatch(await page.innerText('body'), /payroll|shop-worker|Secrets/)
      const links = await page.locator('a[href^="#"]').evaluateAll((all) => all.map(({ hash }) => hash))
      t.same(
        links.filter((hash) => !/^#\/(projects|timeline)/.test(hash)),
        [],
      )
      t.equal(await page.locator('[role=alert], header input').count(), 0)
      await visitor.inspect(t, name)
    }
    await visitor.sees(/shop\s+running/)
    await isConfined('reader-projects')
    await visitor.press('shop', 'main')
    for (const [tab, text] of Object.entries(TABS)) {
      await visitor.tab(tab)
      await visitor.sees(text)
      await isConfined(`reader-${tab.toLowerCase()}`)
    }
    await visitor.press('Timeline')
    await visitor.sees(/Last 24 hours.*shop/)
    await isConfined('reader-timeline')
    await visitor.go('hosts/n1')
    await visitor.sees('You may not see this screen')
  })

  await asOneOf(
    'readers',
    'projects/shop?tab=requests',
    'requests are followed and filtered, and stay text',
    async (t) => {
      await visitor.sees(/not recorded. Ask whoever.*projects.requests true/)
      await visitor.inspect(t, 'requests-off')
      await cli('settings set projects.requests true')
      await until(
        async () =>
          (await visit({ host })).status === 200 && (await page.locator('.requests td').count()) > 0,
        { within: 60_000, why: () => page.innerText('main') },
      )
      for (const path of [
        '/cgi-bin/fail?key=hush',
        '/<img/src=x>%1b[2J%e2%80%aegpj.exe',
        '/&lt;b&gt;',
        `/${'long'.repeat(99)}`,
      ])
        await visit({ host, path })
      await visitor.sees(
        /longlong.*&lt;b&gt;.*img.*gpj.exe.*500\s+GET shop.example.com\/cgi-bin\/fail\s+[\d.]+ m?s\s+web on n1/,
      )
      t.notMatch(await page.textContent('.requests'), /hush|\p{C}/u)
      t.equal(await page.locator('.requests :is(img, a)').count(), 0)
      await visitor.inspect(t, 'requests')

      await page.getByLabel('Follow').uncheck()
      await page.getByLabel('Status').selectOption('5xx')
      await visitor.sees(/^(?!.*gpj).*cgi-bin\/fail/)
      await visit({ host, path: '/cgi-bin/fail/later' })
      // The head of the screen is read at the pace at which the list would be.
      for (let reads = 0; reads < 3; reads++) await page.waitForResponse(/projects\/shop\?/)
      t.notMatch(await page.innerText('main'), /later/, 'the list stands still')
      await page.getByLabel('Follow').check()
      await visitor.sees('fail/later')
      await visitor.tab('Figures')
      await visitor.sees(/95th percentile: [≤\d.–]+ m?s/, '.charts.large')
    },
  )

  await asOneOf('owners', 'projects/shop', 'whoever may deploy has all actions', async (t) => {
    t.same(
      (await actionsOfAllTabs()).sort(),
      [
        ...OPERATE,
        ...['Change domains', 'Turn on standby', 'Turn on confirmed writes', 'Change backups'],
        'Remove',
        'Move from n1',
        'Browse',
        'Restore',
        'Restore elsewhere',
        'Back up with n2',
        'Verify with n2',
      ].sort(),
    )
    await visitor.press('Projects')
    await visitor.sees(/payroll.*Secrets/)
    t.same(await visitor.actions(), ['New project', 'New secret'])
  })

  await asOneOf('operators', 'projects/shop', 'each action that an operator is offered works', async (t) => {
    t.same(await actionsOfAllTabs(), OPERATE)
    await visitor.tab('Summary')
    await act('Restart on n1', 'Restart', 'shop is healthy again on n1')
    await visitor.tab('History')
    await act('Run now report', 'Run', 'A run of report is requested')
    await visitor.sees(/succeeded\s+exit code 0/)
    await visitor.press('Roll back to 1')
    await visitor.confirm('Roll back')
    await visitor.sees('Done', 'dialog .ending')
    await visitor.press('Close', 'dialog')
    await visitor.sees(/running version 3.*rollback to 1, by ann@example.org/)
    await visitor.inspect(t, 'operator-project')
    await visitor.tab('Logs')
    await visitor.sees(/second edition.*first edition/)
    await visitor.tab('Data')
    await act('Back up now', 'Back up', 'The backup of shop is requested')
    await visitor.sees(/Backups and snapshots.*Version 3/)
    await visitor.go('projects/shop-worker')
    await visitor.sees('shop-worker', 'h1')
    await act('Stop', 'Stop', 'is stopping')
    await act('Start', 'Start', 'is starting')
    await act('Scale', 'Scale', 'is being scaled', { copies: '2' })
    await visitor.sees(/n1\s+ready.*n2\s+ready/)
    await visitor.go('projects/payroll?tab=history')
    await visitor.sees(/^payroll.*Versions/)
    t.same(await visitor.actions(), [], 'the right is that for the project on the screen')
  })

  await asOneOf(
    'operators',
    'projects/shop-worker?tab=history',
    'a rollback that needs root is not offered',
    async (t) => {
      await deploy('shop-worker', IDLE.replace('image:', 'cap_drop: [ALL], image:'), '--on any')
      await deploy(
        'shop-worker',
        IDLE.replace('image:', 'cap_drop: [ALL], environment: [A=1], image:'),
        '--on any',
      )
      await visitor.sees(/3, current.*Roll back/)
      t.same(
        (await visitor.actions()).filter((each) => each.startsWith('Roll back')),
        ['Roll back to 2'],
      )
    },
  )
})
