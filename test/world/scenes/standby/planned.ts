/* What a user asks for, and the room that a pool needs. */

import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { safety } from '../../../safety.ts'
import { dockerOf } from '../../programs/docker/docker.ts'
import { ledgerFile, ON_THE_PAIR, withArmedLedger, withLedger } from './ledger.ts'

const MIB = 2 ** 20
/** An answer of the old version may be on its way for so long. */
const ANSWER_MS = 10
/** It still takes rows after the last copy that was made while it ran. */
const SLOW_TO_STOP = ledgerFile(1, { environment: { STOP_MS: 3000 } })
const NOTHING_LOST = safety('no row is lost')

t.test('a running project goes into a pool, is drained and moved, and leaves the pool again', async (t) => {
  await withLedger(async (ledger) => {
    const [n1, n2] = ledger.servers
    const docker = dockerOf(n2.host)
    await ledger.deploy(SLOW_TO_STOP, '--on n2')
    await ledger.store('db', '/volume/note', 'kept')
    await ledger.whileWriting(() => ledger.deploy(SLOW_TO_STOP, '--standby-on n3'))
    t.strictSame(await ledger.takeLost(), [], safety('the conversion loses no row'))
    await ledger.armed()
    const volumes = docker.volumes().filter((name) => /^shop_data($|_replaced)/.test(name))
    t.strictSame(
      volumes.map((name) => n2.host.readFile(`${docker.volumeFolder(name)}/note`)),
      ['kept', 'kept'],
      'the name of the volume leads to the data, and the old data stay',
    )

    await ledger.whileWriting(() => n1.must('drain n2'))
    t.strictSame(
      [ledger.running(), await ledger.takeLost()],
      [['n3 db 1'], []],
      safety('a drain loses no row'),
    )
    await n1.must('uncordon n2')
    await ledger.armed()
    await ledger.whileWriting(() => n1.must('projects move shop n2 --yes'))
    t.strictSame([ledger.running(), await ledger.takeLost()], [['n2 db 1'], []], safety('nor does a move'))
    await ledger.armed()
    n2.host.install('/usr/bin/upgrade', async () => 0)
    await ledger.whileWriting(() => n2.must('reboot --pause 0s -- upgrade'))
    t.strictSame([ledger.running(), await ledger.takeLost()], [['n3 db 1'], []], safety('nor does a reboot'))
    await ledger.whileWriting(() => ledger.deploy(SLOW_TO_STOP, '--no-standby'))
    t.strictSame([(await ledger.detail()).standby, await ledger.takeLost()], [undefined, []], NOTHING_LOST)
    t.equal(await ledger.load('db', '/volume/note'), 'kept')
    await ledger.well()
  })
})

t.test('a restore goes back and forth in time', async (t) => {
  await withArmedLedger(async (ledger) => {
    await ledger.deploy(ledgerFile(2))
    const time = new Date().toISOString()
    await sleep(1000)
    const later = [await ledger.addRow(), await ledger.addRow()]
    await ledger.server.must(`projects restore shop --at ${time} --yes`)
    t.strictSame(await ledger.takeLost(), later, 'the restore undoes the later rows')
    await ledger.armed()
    ledger.rows.push(...later)
    await ledger.server.must(`projects restore shop --snapshot ${await ledger.snapshotIds('replaced')} --yes`)
    t.strictSame(await ledger.takeLost(), [], safety('the replaced data come back'))
    await ledger.armed()
  })
})

t.test('a rollback with the data undoes exactly what the new version has written', async (t) => {
  await withLedger(async (ledger, { events }) => {
    await ledger.deploy(SLOW_TO_STOP, ON_THE_PAIR)
    const stopped = ledger
      .instance('db')
      .container.process?.ended()
      .then(() => events.nowMs)
    await ledger.whileWriting(() => ledger.deploy(ledgerFile(2)))
    const stoppedMs = Number(await stopped)
    const migrated = ledger.rows.filter(({ atMs }) => atMs > stoppedMs + ANSWER_MS)
    await ledger.server.must('projects rollback shop --with-data --yes')
    t.strictSame(await ledger.takeLost(), migrated, safety('the last rows of the old version stay'))
    t.has(await ledger.page('db'), { mark: '1' })
    await ledger.armed()
  })
})

t.test('the standby stays if the deploy that turns it off fails', async (t) => {
  await withArmedLedger(async (ledger) => {
    const broken = ledgerFile(2, { environment: { CRASH_MS: 100 } })
    t.match(await ledger.tryDeploy(broken, '--no-standby'), { code: 1 })
    const key = { 'x-constellation': { deploy: { standby: false } } }
    const { err } = await ledger.tryDeploy({ ...broken, ...key })
    t.match(err, /Version 3 failed/)
    t.notMatch(err, /does not undo/, 'the result does not call the standby gone')
    await sleep(15_000)
    t.has((await ledger.detail()).standby ?? {}, { state: 'armed', epoch: 1 }, 'the pools stay')
    t.strictSame(await ledger.takeLost(), [], NOTHING_LOST)
  })
})

t.test('a pool grows, and when it is full the application goes on without being armed', async (t) => {
  await withArmedLedger(async (ledger) => {
    const [, n2, n3] = ledger.servers
    const volume = dockerOf(n2.host).volumeFolder('shop_data')
    const allocate = async (name: string, bytes: number): Promise<void> => {
      n2.host.writeFile(`${volume}/${name}`, '')
      await n2.host.must(['fallocate', '--length', String(bytes), `${volume}/${name}`])
      await sleep(1000)
    }
    for (const name of ['first', 'second']) await allocate(name, 600 * MIB)
    await ledger.addRow()
    await ledger.armed()
    t.ok(n3.host.disk.usedBytes > 1200 * MIB, 'both pools have grown')

    const end = n2.host.fillDisk(200 * MIB)
    await allocate('last', n2.host.files.find(volume, 'statfs').fileSystem.freeBytes - 50 * MIB)
    await ledger.finding('project-pool-tight')
    await ledger.whileWriting(() => sleep(35_000))
    t.has((await ledger.detail()).standby, { state: 'alone', holder: 'n2' }, 'a copy that lags is not armed')
    await ledger.ask('db', 'DELETE /files/volume/last')
    end()
    await ledger.armed()
    t.strictSame(await ledger.takeLost(), [], NOTHING_LOST)
  })
})
