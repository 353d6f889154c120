import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import type { DataAccount } from '../../../../agent/features/projects/contract/account.ts'
import { safety } from '../../../safety.ts'
import type { Server } from '../../cluster.ts'
import type { World } from '../../kernel/world.ts'
import { cutPower, EACH_KIND, killAgent, type Ledger, STEPS, withLedger } from './ledger.ts'
import { StoredBackups } from './stored.ts'

const RESTORE_STEPS = [
  /planSwap/,
  /^start restic .* restore .*volumes/,
  STEPS.stopping,
  // The renaming has written its mark, and creates a volume for the replaced data.
  /^create volume/,
  STEPS.starting,
]
const VERIFICATION_STEPS = [
  STEPS.opening,
  /^start restic .* restore /,
  /^start ledger-verify/,
  /^kill ledger-verify/,
]

/** The steps get the two faults in turn, and the seed says which comes first. */
function faultAt(index: number, { seed }: World): (server: Server) => unknown {
  return (index + seed) % 2 === 0 ? killAgent : cutPower
}

/** Writes a new file five times a second until it is stopped, and then answers those that were acknowledged before the project's stop. */
function writeUntilStop(ledger: Ledger): Promise<string[]> {
  const instance = ledger.instance('db')
  const loop = async (): Promise<string[]> => {
    for (const rows: string[] = []; ; await sleep(200)) {
      const name = String(rows.length).padStart(3, '0')
      if (
        !(await ledger.store(instance, `/volume/rows/${name}`, name).then(
          () => true,
          () => false,
        ))
      )
        return rows
      rows.push(name)
    }
  }
  return loop()
}

t.test('a backup has every acknowledged write, and a restore keeps what it replaces', async (t) => {
  await withLedger(2, async (ledger, [n1, n2]) => {
    await ledger.open(n2, { notes: EACH_KIND })
    const writing = writeUntilStop(ledger)
    t.match(await ledger.protect('n1'), 'Done: backup')
    const acknowledged = await writing
    await cutPower(n1)
    await ledger.settles()
    await ledger.note('replaced')
    await ledger.store('db', '/volume/rows/later', '')
    const said = await ledger.must('restore')
    const rows: string[] = JSON.parse(String(await ledger.load('db', '/volume/rows')))
    t.ok(acknowledged.length > 10, 'writes went on during the first pass')
    t.strictSame(
      acknowledged.filter((row) => !rows.includes(row)),
      [],
      safety('no acknowledged write is lost'),
    )
    t.notOk(rows.includes('later'), 'what came after the backup is gone')
    t.equal(await ledger.word(), 'saved', safety('each kind of data is restored'))
    t.equal(ledger.copiesOf('replaced', n2), 4, safety('the replaced data are kept'))

    const [listing = ''] = /projects data ledger/.exec(said) ?? []
    const { places }: DataAccount = JSON.parse(await n2.must(`${listing} --json`))
    for (const { id, state } of places)
      if (state === 'other') await n2.must(`${listing} --delete ${id} --yes`)
    await n2.must('projects data --delete trash --yes')
    t.equal(ledger.copiesOf('replaced', n2), 0)
    t.equal(await ledger.word(), 'saved')
  })
})

t.test('the agent dies or its host loses power at each step of a backup', async (t) => {
  await withLedger(2, async (ledger, [n1, n2], world) => {
    await ledger.open(n2)
    await ledger.protect('n1')
    const stored = new StoredBackups(n1.host)
    const earlier = await stored.snapshots()
    for (const [index, [name, step]] of Object.entries(STEPS).entries()) {
      await ledger.note(name)
      const ended = await ledger.disturb(step, faultAt(index, world))
      t.match(ended, { code: 1, err: /the agent on n2 has restarted/ }, name)
      await ledger.settles()
      t.equal(await ledger.word(), name, safety('the project runs again with its data'))
    }
    await ledger.must('backup')
    t.strictSame(await stored.flaws(earlier), [], safety('the repository is whole and tidy'))
  })
})

t.test('a restore goes on after such a fault at each of its steps', async (t) => {
  await withLedger(2, async (ledger, [, n2], world) => {
    await ledger.open(n2, { notes: EACH_KIND })
    await ledger.protect('n1')
    await ledger.note('replaced')
    const command = ledger.run('restore')
    for (const [index, step] of RESTORE_STEPS.entries())
      await faultAt(index, world)(await ledger.reaches(step, command))
    t.match(await command, { code: 0, out: /^Done/m })
    await ledger.settles()
    t.equal(await ledger.word(), 'saved', safety('each kind of data is restored'))
    t.equal(ledger.copiesOf('replaced', n2), 4, safety('the replaced data are kept'))
  })
})

t.test('the agent dies at each step of a verification, and the original runs on', async (t) => {
  await withLedger(2, async (ledger, [n1, n2]) => {
    await ledger.open(n2)
    await ledger.protect('n1')
    // n1 leads the verification and gets the copy, so the commands come from n2.
    ledger.server = n2
    const { process } = ledger.instance('db').container
    for (const step of VERIFICATION_STEPS) {
      const ended = await ledger.disturb(
        step,
        (server) => new Set([n1, server]).forEach(killAgent),
        '--verify',
      )
      t.match(ended, { code: 1, err: /the agent on n1 has restarted/ }, String(step))
      await ledger.settles()
    }
    t.match(await ledger.must('backup', '--verify'), ', and got healthy')
    t.notMatch(await n1.must('projects'), '-verify-')
    t.ok(ledger.instance('db').container.process === process, 'the original has not been restarted')
  })
})
