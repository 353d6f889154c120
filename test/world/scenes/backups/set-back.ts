/* Hosts are set back, so that a backup or another host has newer data than they have. */

import t, { type Test } from 'tap'
import { commandsIn } from '../../../data-model/ways-out.ts'
import { safety } from '../../../safety.ts'
import { until } from '../../../until.ts'
import type { Server } from '../../cluster.ts'
import { dockerOf } from '../../programs/docker/docker.ts'
import { rememberFolders } from '../../programs/pools/set-back.ts'
import { DISK, Ledger, ledgerFile, plugDisk, textOf, withLedger } from './ledger.ts'
import { DATA_DIR, StoredBackups } from './stored.ts'

const FOLDERS = ['/var/lib/constellation', DATA_DIR, '/var/lib/docker/volumes']

/** Waits until a project runs, and returns its word. */
function wordOf(ledger: Ledger): Promise<string> {
  return until(() => ledger.word(), { within: 180_000, why: `${ledger.name} runs` })
}

function stops(ledger: Ledger): Promise<boolean> {
  return until(() => ledger.running().length === 0, { within: 60_000, why: `${ledger.name} stops` })
}

/** Backs up two projects on Monday and on Friday, and sets all hosts back to Monday. Returns the projects and the ids of Friday's backups. */
async function forgetFriday(servers: readonly Server[], flags = ''): Promise<[Ledger, Ledger, string[]]> {
  const [n1] = servers as [Server]
  const both = [new Ledger(servers, 'restored'), new Ledger(servers, 'kept')] as const
  const disk = plugDisk(n1)
  const whileOff = <T>(work: () => T): T => {
    for (const { host } of servers) host.powerOff()
    const result = work()
    for (const { host } of servers) host.boot()
    plugDisk(n1, disk)
    return result
  }
  for (const each of both) {
    await each.open(n1, { flags })
    await each.protect(DISK)
  }
  const setBacks = whileOff(() => servers.map(({ host }) => rememberFolders(host, ...FOLDERS)))
  const fridays: string[] = []
  for (const each of both) {
    // A mere power cut stops nothing.
    await wordOf(each)
    await each.until('running')
    await each.note('friday')
    fridays.push(String(/(?<=backup )[\da-f]{8}\b/.exec(await each.must('backup'))))
  }
  whileOff(() => setBacks.map((setBack) => setBack()))
  return [...both, fridays]
}

/** Each project must run with the chosen data, make backups again, and keep that of Friday. */
async function goOn(t: Test, [restored, kept, fridays]: [Ledger, Ledger, string[]]): Promise<void> {
  t.strictSame(
    [await wordOf(restored), await wordOf(kept)],
    ['friday', 'saved'],
    safety('they have the chosen data'),
  )
  for (const [index, each] of [restored, kept].entries()) {
    await each.must('backup')
    t.ok(
      (await each.backups()).some(({ id }) => id === fridays[index]),
      safety('the newer backup stays'),
    )
  }
  t.notMatch((await kept.server.run('status')).out, /newer|outdated/)
}

t.test('a backup is newer than its host, and the user chooses', async (t) => {
  await withLedger(1, async (_, [n1]) => {
    const forgotten = await forgetFriday([n1])
    const [restored, kept, [friday]] = forgotten
    const choicesOf = async (ledger: Ledger): Promise<string[]> => {
      const { copies } = await ledger.until(({ copies }) => copies[0]?.state === 'no-data', 60_000)
      await stops(ledger)
      return commandsIn(String(copies[0]?.text)).map((line) => line.replace('constellation ', ''))
    }
    const [[restore], [, accept]] = [await choicesOf(restored), await choicesOf(kept)]
    t.equal(restore, `projects restore restored --backup ${friday}`)
    t.match(textOf(await kept.run('backup')), { code: 75, text: /lacks the data/ })
    for (const line of [restore, accept]) await n1.must(`${line} --yes`)
    await goOn(t, forgotten)
  })
})

t.test('a backup is newer than both a holder and its standby, and the user chooses', async (t) => {
  await withLedger(2, async (_, servers) => {
    const forgotten = await forgetFriday(servers, '--standby --takeover manual')
    const [restored, kept] = forgotten
    const [restore] = await restored.reported(/^project-data-diverged: (?=.*"restored").*the backup/s)
    const [, accept] = await kept.reported(/^project-data-diverged: (?=.*"kept").*the backup/s)
    await Promise.all([restored, kept].map(stops))
    t.match(textOf(await kept.tryDeploy(ledgerFile())), { code: 1, text: /the backup \w+ has newer/ })
    for (const line of [restore, accept]) await kept.server.must(`${line} --yes`)
    await goOn(t, forgotten)
  })
})

t.test('a host that has started on older data adds no backup of them', async (t) => {
  await withLedger(1, async (ledger, [n1]) => {
    const disk = plugDisk(n1)
    await ledger.open(n1)
    await ledger.protect(DISK)
    const setBack = rememberFolders(n1.host, ...FOLDERS)
    await ledger.note('friday')
    await ledger.must('backup')
    const stored = new StoredBackups(n1.host, DISK)
    const earlier = await stored.snapshots()
    n1.host.powerOff()
    setBack()
    n1.host.boot()
    t.equal(await wordOf(ledger), 'saved', 'no start waits for a target')
    await ledger.until('running')
    plugDisk(n1, disk)
    t.match(textOf(await ledger.run('backup')), { code: 1, text: /newer/ })
    t.strictSame(await stored.snapshots(), earlier, safety('the older data do not become the newest backup'))
    await stops(ledger)
  })
})

t.test('a holder that is set back starts without its standby, and stops when that returns', async (t) => {
  await withLedger(3, async (ledger, [n1, n2]) => {
    await ledger.open(n1, { flags: '--standby-on n2 --takeover manual' })
    await ledger.copied()
    const setBack = rememberFolders(n1.host, `${DATA_DIR}/.pools`)
    await ledger.note('friday')
    await ledger.copied()
    await n2.host.must(['systemctl', 'stop', 'constellation'])
    n1.host.powerOff()
    setBack()
    n1.host.boot()
    t.equal(await wordOf(ledger), 'saved', 'a standby that is away holds up no start')
    await ledger.note('saturday')
    await n2.host.must(['systemctl', 'start', 'constellation'])
    await ledger.reported(/^project-data-diverged/)
    await stops(ledger)
    t.notMatch((await n1.run('projects ledger')).out, 'current copy')
    t.match(textOf(await ledger.tryDeploy(ledgerFile())), { code: 1, text: /n2 has newer data/ })
    t.match(textOf(await n1.run('what-if n2')).text, 'projects takeover ledger')
    const restore = await until(async () => {
      const [, line] = await ledger.reported(/^project-data-diverged/)
      return !line?.endsWith('ID') && line
    })
    t.match(textOf(await n1.run(`${restore} --yes`)), { code: 0, text: /n2 has writes that n1 lacks/ })
    t.equal(await wordOf(ledger), 'saturday')
    await ledger.copied()
    t.not(ledger.copiesOf('saturday', n2), 0, 'the standby follows again')
    t.not(ledger.copiesOf('friday', n2), 0, safety('the standby keeps the other data'))
    await ledger.reported(/^project-unsent-writes: .*n2/s)
  })
})

t.test('data that were carried back to a former host count', async (t) => {
  await withLedger(2, async (ledger, [n1, n2]) => {
    await ledger.open(n1)
    await n1.must('projects move ledger n2')
    const docker = dockerOf(n1.host)
    await until(() => docker.volumeFolder('ledger_db').includes('has-its-data-on'))
    await docker.ask('DELETE /volumes/ledger_db')
    await docker.ask('POST /volumes/create', { Name: 'ledger_db' })
    n1.host.writeFile(`${docker.volumeFolder('ledger_db')}/note`, 'by hand')
    t.match(
      textOf(await n1.run('deploy /srv/ledger --dry-run')),
      {
        code: 0,
        text: /has data in .*ledger_db/,
      },
      'the plan names them',
    )
    await n1.must('projects remove ledger --yes')
    t.match(
      textOf(await ledger.tryDeploy(ledgerFile())),
      { code: 1, text: /--on n1.*--on n2/ },
      'the user must choose',
    )
    await ledger.deploy(ledgerFile(), '--on n1')
    t.equal(await ledger.word(), 'by hand')
    t.equal(
      n2.host.readFile(`${dockerOf(n2.host).volumeFolder('ledger_db')}/note`),
      'saved',
      safety('n2 keeps its data'),
    )
  })
})
