/* Targets that are full, away, locked or under another password. */
import { api } from '../contenders/constellation.ts'
import { quoted } from '../lab.ts'
import { endNotifications, receiveNotifications } from '../projects/agents.ts'
import type { ProjectSite } from '../projects/site.ts'
import { demand } from '../projects/vault.ts'
import { eventually, type Scene } from '../scenes.ts'
import { Application, seconds } from '../standby/application.ts'
import { PEER, wordsOf } from './backups.ts'
import { demandFailure, type Ledger, ledgerScene } from './ledger.ts'
import { type LabTarget, S3, SFTP, SFTP_FOLDER } from './nas.ts'

/** A target that stops answering is given up within half a minute. */
const DOWNTIME_MS_MAX = 45_000
const BOTH_AWAY = /(Failed: .*(s3|sftp):.*(cannot be reached|has not answered).*\n){2}/
const SMALL = `${SFTP_FOLDER}/small`
const SMALL_TARGETS: readonly LabTarget[] = [
  { address: `n3:${SMALL}` },
  { ...SFTP, address: `${SFTP.address}/small` },
]

export const TARGETS: readonly Scene<ProjectSite>[] = [
  ledgerScene('a peer and an SFTP server are full, and the other target gets its backup', async (ledger) => {
    await ledger.setSecret(SFTP)
    for (const target of SMALL_TARGETS) {
      const { host } = ledger.resticOf(target)
      await host.must(`mkdir -p ${SMALL}; mount -t tmpfs -o size=40m small ${SMALL}`)
      await ledger.write('saved')
      await ledger.add(target, '--every never')
      await ledger.keepsBackups(target, async () => {
        await ledger.write('saved', 50)
        demand(await fails(ledger, 'full', /Failed: .*small.*full/), /^Done: .*n3/m)
        await ledger.write('saved')
      })
      await ledger.backUp(`--remove ${target.address}`)
      await host.must(`umount -l ${SMALL}`)
    }
  }),
  ledgerScene(
    'S3 and SFTP are away, also while the project is stopped; that is a finding and a notification',
    async (ledger, site) => {
      const [n1] = site.lab.hosts
      const { host: nas } = ledger.nas
      const findings = async () => JSON.stringify((await api<{ findings: unknown }>(n1, 'findings')).findings)
      await ledger.setSecret(S3)
      for (const target of [S3, SFTP]) await ledger.add(target, '--every never')
      const received = await receiveNotifications(site, n1)
      await ledger.keepsBackups(S3, () =>
        ledger.keepsBackups(SFTP, async () => {
          await losesTargetDuringStop(ledger, () => nas.pullCable(), BOTH_AWAY)
          demand(await fails(ledger, 'away', BOTH_AWAY), /^Done: .*n3/m)
          await eventually('there is a finding', async () =>
            demand(await findings(), /project-backup-failed/),
          )
          await eventually('the user is notified', async () =>
            demand(await received(), /backup.*ledger|ledger.*backup/),
          )
          await nas.plugCable()
        }),
      )
      await eventually('the finding ends', async () => demand(await findings(), /^(?!.*backup)/))
      await endNotifications(n1)
      await site.voters()
      await ledger.backUp(`--remove ${S3.address}`)
    },
  ),
  ledgerScene('the peer loses its power while the project is stopped', (ledger, site) =>
    ledger.keepsBackups(PEER, async () => {
      await losesTargetDuringStop(ledger, () => site.lab.hosts[2].cutPower(), /Failed: .*n3/)
      await fails(ledger, 'away', /Failed: .*n3/)
      await site.mend()
    }),
  ),
  ledgerScene('a wrong password is refused, and a changed one fails the backup', (ledger) =>
    ledger.keepsBackups(SFTP, async () => {
      for (const command of [
        'restore ledger --yes --from',
        'backups ledger --from',
        'backup ledger --yes --to',
      ]) {
        const ended = await ledger.attempt(
          `projects ${command} ${wordsOf(SFTP)} --password-file -`,
          'not the right password',
        )
        demandFailure(ledger.told('wrong password', ended), /password does not open/)
      }
      await ledger.nas.host.must(`echo other >/tmp/other; echo ${quoted(ledger.nas.password)} >/tmp/own`)
      await ledger.restic(SFTP, 'key passwd --new-password-file /tmp/other')
      await fails(ledger, 'changed password', /password does not open/)
      await ledger.restic(SFTP, 'key passwd --password-file /tmp/other --new-password-file /tmp/own')
    }),
  ),
  ledgerScene(
    "the lock of another machine's killed restic fails a backup until it is removed, and hinders no restore",
    async (ledger) => {
      await ledger.keepsBackups(SFTP, async () => {
        const { host, program } = ledger.resticOf(SFTP)
        await host.must(`${program} check --read-data &
        until ls ${SFTP_FOLDER}/ledger/locks | grep -qx '[0-9a-f]*'; do sleep 0.01; done; kill -9 $!`)
        await fails(ledger, 'stale lock', /locked.*unlock/)
        await ledger.write('replaced')
        await ledger.restore(`--from ${SFTP.address}`)
        await ledger.demandWord('saved')
        await ledger.restic(SFTP, 'unlock --remove-all')
      })
      await ledger.backUp(`--remove ${SFTP.address}`)
    },
  ),
]

/** Returns what a backup prints. @throws Error unless it fails with this message, and the project then runs */
async function fails(ledger: Ledger, why: string, message: RegExp): Promise<string> {
  const ended = ledger.told(why, await ledger.attempt('projects backup ledger'))
  demandFailure(ended, message)
  await ledger.runs()
  return ended.out
}

async function losesTargetDuringStop(
  ledger: Ledger,
  lose: () => Promise<void>,
  message: RegExp,
): Promise<void> {
  using application = new Application(ledger.site, ledger.name)
  demandFailure(await ledger.disturb('backup ledger', /^stopping/, lose), message)
  await ledger.runs()
  const [stop, start] = application.watch.changes.slice(-2)
  const downMs = (start?.atMs ?? Number.POSITIVE_INFINITY) - (stop?.atMs ?? 0)
  ledger.site.options.tell(`the project was stopped for ${seconds(downMs)}`)
  if (downMs > DOWNTIME_MS_MAX) throw new Error('the project has waited too long for the target')
}
