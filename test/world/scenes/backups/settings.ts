/* The passwords, targets and settings of backups, and what a restore warns of. */

import t from 'tap'
import type { BackupStatus } from '../../../../agent/features/projects/contract/backups.ts'
import { safety } from '../../../safety.ts'
import { said } from '../../operator.ts'
import { app } from '../../project.ts'
import { DISK, Ledger, ledgerFile, plugDisk, withLedger } from './ledger.ts'
import { PASSWORD } from './stored.ts'

const FILE = { services: { db: app(1, { volumes: ['db:/volume'] }) }, volumes: { db: {} } }

/** Writes the settings of backups into the override file of a project, and returns that project. */
function withTarget(ledger: Ledger, to: string, keep = '7d'): Ledger {
  const backup = `{ to: ${to}, keep: ${keep}, every: never, verify_every: never }`
  ledger.write(FILE, { 'compose.override.yaml': `x-constellation:\n  deploy:\n    backup: ${backup}\n` })
  return ledger
}

t.test(
  'overlapping deploys get one password, and a project keeps its own and its former target',
  async (t) => {
    await withLedger(1, async (own, servers) => {
      const [n1] = servers
      plugDisk(n1)
      for (const folder of ['first', 'former']) n1.host.makeFolder(`${DISK}/${folder}`)
      const both = ['blog', 'feeds'].map((name) => new Ledger(servers, name))
      const outputs = await Promise.all(both.map((each) => withTarget(each, `${DISK}/first`).deploy(FILE)))
      const passwords = outputs.join('\n').match(/(?<=^Password: )\S+/gm)
      t.equal(passwords?.length, 1, safety('only one password is printed'))

      await own.open(n1)
      await own.protect(`${DISK}/former`)
      await own.must('backup', `--to ${DISK}/first --every never --verify-every never`)
      await own.must('backup', `--remove ${DISK}/former`)
      await n1.must('recovery-kit kit.txt')
      const kit = n1.host.readFile('/root/kit.txt')
      t.equal(new Set(kit.match(/^ *Password: .*/gm)).size, 2)
      const opened = await own.server.run(`projects backups ledger --from ${DISK}/first --password-file -`, {
        input: PASSWORD,
      })
      t.match(opened, { code: 0 }, safety("the new target has the project's own password"))
      t.match(
        (await n1.run('projects backups ledger')).out,
        `${DISK}/former`,
        'the former target is still listed',
      )
    })
  },
)

t.test('a backup without a target advises the line of the file that adds one', async (t) => {
  await withLedger(1, async (ledger, [n1]) => {
    ledger.write(FILE, { 'compose.override.yaml': 'x-constellation:\n  deploy: { copies: 1 }\n' })
    await ledger.deploy(FILE)
    t.match(
      await said(n1, 'projects backup ledger'),
      'add `backup: { to: TARGET }` under x-constellation.deploy',
    )
  })
})

t.test('a backup has the settings of the last deploy that has succeeded', async (t) => {
  await withLedger(1, async (ledger, [n1]) => {
    plugDisk(n1)
    await withTarget(ledger, DISK, '14d').deploy(FILE)
    // An edit that changes no setting makes no version.
    await withTarget(ledger, DISK, '"14d"').deploy(FILE)
    await ledger.must('backup')
    await n1.must('projects checkout ledger /srv/saved --at 0s')
    t.match(
      n1.host.readFile('/srv/saved/compose.override.yaml'),
      'keep: "14d"',
      'the backup has the files without a version of their own',
    )

    const broken = {
      ...FILE,
      services: { db: { ...FILE.services.db, environment: { MARK: '1', CRASH_MS: 100 } } },
    }
    const failure = await withTarget(ledger, DISK, '1d').tryDeploy(broken)
    t.equal(failure.code, 1)
    t.notMatch(failure.err, 'does not undo', 'the result does not say that they stay')
    const { targets } = await n1.api<BackupStatus>('projects/ledger/backups/policy')
    t.match(targets, [{ keep: { daily: 14 } }], safety('a failed deploy shortens no retention'))

    await n1.must('access policy create hiding --rules -', { input: 'project "ledger" { policy = "deny" }' })
    t.match(
      await said(n1, 'projects restore ledger --as copy --yes'),
      /would not hide its copy.*exit 1$/,
      'a copy escapes no deny',
    )
  })
})

t.test(
  'a backup of a project that was deleted vouches for nothing of the next one of that name',
  async (t) => {
    await withLedger(2, async (ledger, [n1, n2]) => {
      await ledger.open(n2)
      await ledger.protect('n1', '--every never')
      await n1.must('projects remove ledger --volumes --yes')
      await ledger.open(n2)
      t.notMatch(
        await n1.must('projects ledger'),
        /verification.*succeeded/,
        'the old verification is no success',
      )
      t.match(
        await n1.must('projects ledger'),
        /backup: not verified \(saved .*\): it is from before the project was removed and deployed anew/,
        safety('the old backup is not called a success'),
      )
      for (let mark = 2; mark <= 11; mark++) await ledger.deploy(ledgerFile({ environment: { MARK: mark } }))
      t.match(await n1.must('projects ledger'), /backup: not verified .*may be of a former project/)
      t.equal((await ledger.backups()).length, 1, 'no backup of the new data displaces it early')
      await ledger.must('backup')
      t.match(await n1.must('projects ledger'), /backup: succeeded/)

      await n1.must('projects remove ledger --volumes --yes')
      await ledger.must('restore')
      t.match(await n1.must('projects ledger'), /backup: succeeded/, 'a restored project has its data')
    })
  },
)

t.test('a backup does not pass for verified once the project has a volume that it lacks', async (t) => {
  await withLedger(2, async (ledger, [n1, n2]) => {
    await ledger.open(n2)
    await ledger.protect('n1', '--every never')
    await ledger.deploy(ledgerFile({ environment: { MARK: 2 } }))
    t.match(await n1.must('projects ledger'), /backup: succeeded/, 'another edit changes nothing')
    const { services, volumes, ...rest } = ledgerFile()
    const lacking = /backup: not verified .*it is of version 1, which lacks the volume "more"/
    const deploy = (mark) =>
      ledger.deploy({
        ...rest,
        services: { ...services, cache: app(1, { volumes: ['more:/more'], environment: { MARK: mark } }) },
        volumes: { ...volumes, more: {} },
      })
    await deploy(0)
    t.match(await n1.must('projects ledger'), lacking, safety('the backup is not called a success'))
    for (let mark = 1; mark <= 10; mark++) await deploy(mark)
    t.match(await n1.must('projects ledger'), lacking, safety('nor once its version has left the history'))
    await ledger.must('backup')
    t.match(await n1.must('projects ledger'), /backup: succeeded/)
  })
})
