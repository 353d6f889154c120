import t from 'tap'
import { safety } from '../../../safety.ts'
import { until } from '../../../until.ts'
import { beforeRestic, DISK, type Ledger, plugDisk, withLedger } from './ledger.ts'
import { StoredBackups } from './stored.ts'

const DAMAGED = { code: 1, err: /the repository is damaged/ }

async function standingOf(ledger: Ledger): Promise<string | undefined> {
  return (await ledger.task()).standing?.state
}

t.test('damage that a reader meets ends the state "verified", and the next backup repairs it', async (t) => {
  await withLedger(1, async (ledger, [n1]) => {
    await ledger.open(n1)
    await ledger.note('saved', 100_000)
    plugDisk(n1)
    t.match(await ledger.protect(DISK, ''), 'Done: verification')
    const [{ id }] = await ledger.backups()
    const stored = new StoredBackups(n1.host, DISK)
    const meets = async (reader: string): Promise<void> => {
      t.equal(await standingOf(ledger), 'verified')
      t.match(await n1.run(`projects ${reader}`), DAMAGED)
      t.equal(await standingOf(ledger), 'not-verified', safety(`the damage is known after \`${reader}\``))
      await ledger.reported(/the verification of a backup of the project "ledger" has failed/)
    }
    const mend = stored.spoil()
    await meets(`cp ledger db:/volume/ballast /root/ballast --backup ${id}`)
    mend()
    await ledger.must('backup', '--verify')
    stored.spoil()
    await meets('restore ledger --yes')
    await ledger.note('later')
    beforeRestic(n1, /\brebuild-index\b/, () => 1)
    t.match(await ledger.must('backup'), 'the repair has failed')
    t.match(
      await ledger.run('backup'),
      { code: 0, out: /was repaired.*Done: verification/s },
      safety('the next backup is whole'),
    )
    t.equal(await standingOf(ledger), 'verified')
    t.notMatch(await ledger.must('backup'), 'repair', 'it repairs once')
    t.match(await ledger.run('restore', `--backup ${id}`), DAMAGED, 'the earlier backup still lacks data')
    t.equal(await ledger.word(), 'later')
  })
})

t.test('a missing pack that a reader meets ends the state "verified" too', async (t) => {
  await withLedger(1, async (ledger, [n1]) => {
    await ledger.open(n1)
    await ledger.note('saved', 100_000)
    plugDisk(n1)
    t.match(await ledger.protect(DISK, ''), 'Done: verification')
    const [{ id }] = await ledger.backups()
    await n1.host.must(['rm', '-rf', '--', new StoredBackups(n1.host, DISK).files('data')[0]])
    t.match(await n1.run(`projects cp ledger db:/volume/ballast /root/ballast --backup ${id}`), DAMAGED)
    t.equal(await standingOf(ledger), 'not-verified', safety('the loss is known'))
    await ledger.reported(/the verification of a backup of the project "ledger" has failed/)
  })
})

t.test('a wrong password and a lost repository are found without a backup', async (t) => {
  await withLedger(2, async (ledger, [n1, n2]) => {
    await ledger.open(n1)
    await ledger.protect('n2', '')
    t.match(
      (await n1.run('what-if n2')).out,
      /backups of ledger +out of reach: the only backups of "ledger".*\n.*projects backup ledger --to TARGET/,
    )
    t.match(await n1.run('drain n2'), { code: 0, err: /needed +the only backups of "ledger"/ })
    await n1.must('uncordon n2')

    const stored = new StoredBackups(n2.host)
    // The check of a target follows at once when its host has been away. Otherwise it would take up to half an hour.
    const whileAway = async (work: () => Promise<unknown>): Promise<void> => {
      await n2.host.must(['systemctl', 'stop', 'constellation'])
      await until(async () => (await standingOf(ledger)) === 'unreadable', { within: 180_000 })
      await work()
      await n2.host.must(['systemctl', 'start', 'constellation'])
    }
    const remove = () => n2.host.must(['rm', '-rf', '--', stored.folder])
    await whileAway(() => remove().then(() => stored.restic('init', 'other')))
    await ledger.reported(/the backups of the project "ledger" cannot be read.*n2.*password does not open/s)
    t.match(await n1.must('projects ledger'), 'backup: unreadable')
    t.match(await ledger.run('backup'), { code: 1, err: /password does not open/ })
    await whileAway(remove)
    await ledger.reported(/cannot be read.*its repository has vanished/s)
    t.match(await n1.must('projects ledger'), /last success: .*unreadable/)
    t.match((await n1.run('what-if n1')).out, 'no backup remains')
    t.match(await ledger.protect('n2', ''), 'Done: verification')
    t.equal(await standingOf(ledger), 'verified')
  })
})
