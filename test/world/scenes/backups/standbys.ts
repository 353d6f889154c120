import t from 'tap'
import type { DataAccount } from '../../../../agent/features/projects/contract/account.ts'
import type { PoolSnapshotList } from '../../../../agent/features/projects/contract/standby.ts'
import { safety } from '../../../safety.ts'
import { until } from '../../../until.ts'
import { DISK, ledgerFile, plugDisk, textOf, withLedger } from './ledger.ts'

const NOTES = { 'db:/volume': '/volume/note', './files:/folder': '/folder/note' }

t.test('a backup from the standby stops nothing, and a snapshot undoes its restore', async (t) => {
  await withLedger(2, async (ledger, [n1, n2]) => {
    await ledger.open(n2, { notes: NOTES, flags: '--standby --takeover manual' })
    plugDisk(n1)
    await ledger.undisturbedBy(async () => {
      await ledger.protect(`n1:${DISK}`, '--every never --verify-every never --exclude db/video')
      t.match(await ledger.must('backup', '--verify'), ', and got healthy')
    })
    await ledger.note('replaced')
    const added = ['/volume/other', '/volume/video/film']
    for (const path of added) await ledger.store('db', path, 'later')
    await ledger.must('restore')
    t.equal(await ledger.word(), 'saved', safety('the data are restored'))
    t.strictSame(
      await Promise.all(added.map((path) => ledger.load('db', path))),
      [null, 'later'],
      safety('only the excluded files are of the present'),
    )
    const { snapshots } = await n1.api<PoolSnapshotList>('projects/ledger/snapshots')
    await ledger.must('restore', `--snapshot ${snapshots.find(({ kind }) => kind === 'replaced')?.id}`)
    t.equal(await ledger.word(), 'replaced', safety('the replaced data come back'))
  })
})

t.test('a backup that is newer than the standby is restored, and the lost holder returns', async (t) => {
  await withLedger(3, async (ledger, [n1, n2, n3]) => {
    await ledger.open(n2, { flags: '--standby-on n3 --takeover manual' })
    await ledger.copied()
    await n3.host.must(['systemctl', 'stop', 'constellation'])
    await ledger.note('newer')
    await until(async () => (await n1.run('projects ledger')).out.includes('the standby n3'), {
      within: 120_000,
    })
    await ledger.protect('n1')
    n2.host.powerOff()
    await n3.host.must(['systemctl', 'start', 'constellation'])
    const [restore] = await ledger.reported(/^project-takeover-waits: .*a backup has later writes/)
    t.match(
      textOf(await n1.run('projects takeover ledger')),
      { text: /has writes that the copy on n3 lacks/ },
      'a takeover warns',
    )
    t.match(textOf(await n1.run(`${restore} --yes`)), { code: 0, text: /has all writes of the copy on n3/ })
    t.equal(await ledger.word(), 'newer', safety('the data are those of the backup'))
    n2.host.boot()
    await ledger.hostsReady()
    await ledger.copied()
    await n1.must('projects move ledger n2 --yes')
    t.strictSame([ledger.instance('db').server.name, await ledger.word()], ['n2', 'newer'])
  })
})

t.test('a restore into a pool replaces the data that a removal has left on an absent host', async (t) => {
  await withLedger(3, async (ledger, [n1, n2, n3]) => {
    await ledger.open(n2, { flags: '--standby-on n3 --takeover manual' })
    await ledger.protect('n1')
    await ledger.deploy(ledgerFile(), '--no-standby --yes')
    await ledger.until(({ standby, move }) => standby === undefined && move === null)
    await ledger.note('removed')
    await n1.must('projects remove ledger')
    n2.host.powerOff()
    await until(async () => /n2 .*failed/.test(await n1.must('members')), { within: 120_000 })
    await ledger.must('restore', `--on ${n3.name}`)
    n2.host.boot()
    await ledger.hostsReady()
    const statesOnN2 = async () =>
      (await n1.api<DataAccount>('projects/ledger/data')).places.flatMap(({ node, state, place }) =>
        node === 'n2' && 'volume' in place ? state : [],
      )
    const states = await until(async () => {
      const found = await statesOnN2()
      return found.length > 0 && found
    })
    t.notOk(states.includes('live'), safety('the old data are not called live'))
    t.equal(await ledger.word(), 'saved')
    t.equal(ledger.copiesOf('removed', n2), 1, safety('the old data are kept'))
  })
})
