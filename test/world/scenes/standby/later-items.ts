/* The restore of a snapshot that lacks a volume and a folder, because those came into the pool later. */

import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { safety } from '../../../safety.ts'
import { until } from '../../../until.ts'
import { said } from '../../operator.ts'
import { APP } from '../../programs/application.ts'
import { inodeAt } from '../../programs/pools/entries.ts'
import { app } from '../../project.ts'
import { type Ledger, ledgerFile, ON_THE_PAIR, POOLS, withLedger } from './ledger.ts'

const FLAGS = `${ON_THE_PAIR} --takeover manual`
const NOTES = ['/volume/note', '/later/note', '/uploads/note']
const WIDER = {
  services: {
    migrate: {
      image: APP,
      command: ['app', 'write', '/volume/schema', 'migrated'],
      healthcheck: { disable: true },
      volumes: ['data:/volume'],
    },
    db: app(3, {
      volumes: ['data:/volume', './folder:/folder', 'later:/later', './uploads:/uploads'],
      depends_on: { migrate: { condition: 'service_completed_successfully' } },
    }),
  },
  volumes: { data: {}, later: {} },
}
const KEPT = safety('the later items keep their data')

/** Plays a scene with a project whose notes say `present`. `restore` is the command that sets the first note back to `old`. */
function withLaterItems(scene: (ledger: Ledger, restore: string) => Promise<void>) {
  return withLedger(async (ledger) => {
    await ledger.deploy(ledgerFile(1), FLAGS)
    await ledger.store('db', NOTES[0], 'old')
    await ledger.deploy(ledgerFile(2))
    const snapshot = (await ledger.snapshotIds('deploy')).at(-1)
    await ledger.deploy(WIDER)
    await note(ledger, 'present')
    await ledger.armed('manual')
    await scene(ledger, `projects restore shop --backup ${snapshot} --yes`)
  })
}

async function note(ledger: Ledger, word: string): Promise<void> {
  for (const path of NOTES) await ledger.store('db', path, word)
}

function notesOf(ledger: Ledger): Promise<(string | null)[]> {
  return Promise.all(NOTES.map((path) => ledger.load('db', path)))
}

t.test(
  'later items outlast the restore of a stopped project, whatever follows before its start',
  async (t) => {
    await withLaterItems(async (ledger, restore) => {
      const [n1] = ledger.servers
      const start = () => n1.must('projects start shop')
      const sequels = {
        async 'a backup'() {
          await n1.must('projects backup shop --to n1 --every never --verify-every never --yes')
          await start()
          await note(ledger, 'after the backup')
          await n1.must('projects restore shop --yes')
        },
        async 'a removal'() {
          await n1.must('projects remove shop --yes')
          await ledger.deploy(WIDER, FLAGS)
        },
        async 'a second restore'() {
          await n1.must(restore)
          await start()
        },
        async 'a move and the deletion of the replaced data'() {
          await n1.must('projects move shop n3 --yes')
          for (const id of await ledger.snapshotIds('replaced'))
            await until(() => n1.must(`projects snapshots shop --delete ${id}`))
          await start()
        },
        async 'the end of the standby'() {
          await ledger.deploy(WIDER, '--no-standby')
          await start()
        },
      }
      for (const [name, sequel] of Object.entries(sequels)) {
        await note(ledger, name)
        await n1.must('projects stop shop')
        await n1.must(restore)
        await sequel()
        t.strictSame(await notesOf(ledger), ['old', name, name], `${KEPT} after ${name}`)
      }
    })
  },
)

t.test('the preview names later items, and a standby takes over with them', async (t) => {
  await withLaterItems(async (ledger, restore) => {
    const [n1, n2, n3] = ledger.servers
    t.match(
      await said(n1, restore.replace(' --yes', '')),
      'The snapshot lacks the folder "uploads" and the volume "later", which keep their present contents.',
    )
    const whole = (await ledger.snapshotIds('copy')).at(-1)
    t.notMatch(await said(n1, `projects restore shop --backup ${whole}`), 'lacks')
    await n1.must('projects stop shop')
    await n1.must(restore)
    await until(() => [...ledger.snapshotsOn(n3).keys()].some((name) => name.startsWith('2-')))
    n2.host.powerOff()
    await until(() => n1.must('projects takeover shop --yes'), { within: 180_000 })
    await n1.must('projects start shop')
    t.strictSame(await notesOf(ledger), ['old', 'present', 'present'], `${KEPT} on the standby`)
  })
})

t.test('later items outlast a power cut at each step of a restore', async (t) => {
  await withLaterItems(async (ledger, restore) => {
    const [n1, { host }] = ledger.servers
    const [[pool]] = host.files.list(POOLS).filter(([name]) => name.startsWith('shop'))
    const namesIn = (folder: string) => new Map(host.files.list(`${POOLS}/${pool}/btrfs/${folder}`))
    const isStaged = (path: string): boolean => {
      const staging = namesIn('').get('live-0')
      return staging !== undefined && inodeAt(staging, path) !== undefined
    }
    const gains = (folder: string, pattern: RegExp) => {
      const before = namesIn(folder)
      return () => [...namesIn(folder).keys()].some((name) => pattern.test(name) && !before.has(name))
    }
    const steps = {
      'the clone of the snapshot': () => () => isStaged('./volumes/data'),
      'the first copy': () => () => isStaged('./folders/uploads/note'),
      'the snapshot of the replaced data': () => gains('snapshots', /-replaced$/),
      'the snapshot of the result': () => gains('snapshots', /^0-.*-copy$/),
      'the new epoch': () => gains('', /^live-[1-9]\d*$/),
    }
    for (const [name, step] of Object.entries(steps)) {
      await note(ledger, name)
      const isReached = step()
      let isOver = false
      const restoring = n1.run(restore).finally(() => {
        isOver = true
      })
      while (!isOver && !isReached()) await sleep(1)
      t.notOk(isOver, `the restore has the step: ${name}`)
      host.powerOff()()
      const { code, err } = await restoring
      await ledger.armed('manual')
      t.strictSame(
        [code, await notesOf(ledger)],
        [0, ['old', name, name]],
        `${KEPT} after a cut at ${name}`,
        { err },
      )
    }
    t.equal(await ledger.load('db', '/volume/schema'), 'migrated', 'the job runs again on the older data')
  })
})
