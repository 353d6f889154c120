/* Automatic updates to the images that a registry gets. */

import { writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'
import t from 'tap'
import { until } from '../../../until.ts'
import type { Process } from '../../kernel/process.ts'
import { commandsIn, configure, mend, said, shows, systemctl, told, untroubled } from '../../operator.ts'
import { APPLICATION } from '../../programs/application.ts'
import { registryOf } from '../../programs/docker/registry.ts'
import { withLedger } from '../standby/ledger.ts'

const IMAGE = 'notes:1'
const FILE = { services: { db: { image: IMAGE, volumes: ['data:/data'] } }, volumes: { data: {} } }
const ALWAYS = ['deploy', '/srv/shop', '--auto-update', '00:00-24:00 Europe/Berlin']

/** No release starts on data that a release `migrating` has changed, not even that one. */
async function notes(args: readonly string[], process: Process): Promise<number> {
  const { MARK = '' } = process.env
  if (MARK.startsWith('migrating')) await writeFile('/data/migrated', '')
  const isMigrated = process.files.list('/data').some(([name]) => name === 'migrated')
  return MARK === 'bad' || isMigrated ? 3 : APPLICATION.programs['/bin/app'](args, process)
}

t.test('a good image is rolled out, and the printed remedy undoes one that migrates and fails', async (t) => {
  const play: Parameters<typeof withLedger>[0] = async (ledger, world) => {
    const [n1] = ledger.servers
    const publish = (mark: string) =>
      registryOf(world).push(IMAGE, {
        programs: { '/bin/app': notes },
        config: { ...APPLICATION.config, Env: [`MARK=${mark}`] },
      })
    const runs = async (mark: string) =>
      t.strictSame(
        [(await until(() => ledger.page('db'))).mark, await ledger.load('db', '/data/note')],
        [mark, 'kept'],
      )
    // The exact number shows that no other attempt lies between two calls.
    const update = async (mark: string, version: number, result: string): Promise<void> => {
      const digest = publish(mark)
      await n1.must('projects outdated --check')
      const { outcomes, history } = await ledger.until(({ outcomes }) =>
        outcomes.some(({ of }) => of === version),
      )
      t.has(
        outcomes.find(({ of }) => of === version),
        { result },
      )
      t.match(history.find(({ number }) => number === version)?.images[IMAGE], new RegExp(digest))
    }
    const recover = async (): Promise<void> => {
      const found = await until(
        async () => {
          const finding = await told(n1, 'project-update-failed')
          return finding.severity === 'fail' && finding
        },
        { within: 120_000 },
      )
      await n1.must(`${commandsIn(found.remedy).at(-1)} --yes`)
      await untroubled(n1)
    }
    let heard = ''
    createServer(async (request, response) => {
      heard += await text(request)
      response.end()
    }).listen(80)
    n1.host.writeFile('/etc/constellation/ntfy.url', `http://${world.hosts[0].address}/topic`)
    await configure(n1, /$/, 'notify: { ntfy: { url_file: /etc/constellation/ntfy.url } }\n')
    await mend(ledger.servers)
    publish('first')
    await ledger.deploy(FILE, '--on n2 --healthy-within 20s')
    await ledger.store('db', '/data/note', 'kept')
    publish('second')
    await shows(n1, 'projects outdated --check', /newer image/)
    await until(() => heard.includes('Newer images for'), { within: 180_000, why: () => heard })

    t.match(await said(n1, ALWAYS), /needs a snapshot or a backup.*exit 1$/)
    await n1.must('projects backup shop --to n1 --every never --verify-every never --yes')
    await n1.must(ALWAYS)
    await update('good', 3, 'done')
    await runs('good')
    const { backups } = await n1.api<{ backups: { version: number }[] }>('projects/shop/backups')
    if (
      !t.strictSame(
        backups.map(({ version }) => version),
        [1, 2],
        'a backup comes before the update',
      )
    )
      return

    await update('bad', 4, 'failed')
    await runs('good')
    await told(n1, 'project-update-failed')
    await Promise.all(ledger.servers.map((server) => systemctl(server, 'restart')))
    await shows(n1, 'projects outdated --check', /skipped: it failed/)
    await update('migrating', 5, 'failed')
    await recover()
    await runs('good')

    publish('mended')
    await ledger.deploy(FILE, '--on any --standby-on n1')
    await update('migrating-again', 7, 'failed')
    await recover()
    await runs('mended')
  }
  await withLedger(play)
})
