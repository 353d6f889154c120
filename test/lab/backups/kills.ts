/* kill -9 in each step of a backup, a restore and a verification. */

import type { Host } from '../../real/hosts/host.ts'
import { PROJECTS_DIR } from '../lab.ts'
import { killAgent } from '../projects/agents.ts'
import { deleteUnproved } from '../projects/old-data.ts'
import type { ProjectSite } from '../projects/site.ts'
import { demand } from '../projects/vault.ts'
import type { Scene } from '../scenes.ts'
import { PEER } from './backups.ts'
import { demandFailure, ledgerScene } from './ledger.ts'
import { SFTP, SFTP_FOLDER } from './nas.ts'

const BACKUP_STEPS = [
  /^opening/,
  /^saving to/,
  /^stopping/,
  /^saving the last/,
  /^(starting|completing)/,
  /^removing old/,
]
const RESTORE_STEPS = [/^preparing: opening/, /^preparing: restoring/, /^stopping/, /^copying/, /^starting/]
const VERIFY_STEPS = [/^opening/, /^on n\d: restoring from/, /^on n\d: starting/, /^removing/]
const LOCKS = `${SFTP_FOLDER}/ledger/locks`

/** The other scenes need the project and the backup that this one leaves. */
export const FIRST_RESTORE: Scene<ProjectSite> = ledgerScene(
  'a volume, a folder, an absolute bind and a single file are restored, and the replaced data are kept',
  async (ledger, { lab }) => {
    const [, n2] = lab.hosts
    await n2.must('mkdir -p /srv/ledger; echo new >/srv/ledger.conf')
    await ledger.deploy('--on n2')
    await ledger.write('saved')
    await ledger.add(PEER, '--every never')
    await ledger.write('replaced')
    const said = await ledger.restore()
    await ledger.demandWord('saved')
    demand(await filesWith(n2, 'replaced'), /^4$/)
    await deleteReplaced(n2, said)
    demand(await filesWith(n2, 'replaced'), /^0$/)
    await ledger.demandWord('saved')
    await ledger.recovers()
  },
)

export const AGENT_KILLS: readonly Scene<ProjectSite>[] = [
  ledgerScene('the agent is killed at each step of a backup', (ledger, { lab }) =>
    ledger.keepsBackups(PEER, async () => {
      for (const step of BACKUP_STEPS) {
        await ledger.write('saved')
        const ended = await ledger.disturb('backup ledger', step, () => killAgent(lab.hosts[1]))
        // The last step may end before the signal arrives.
        if (ended.code !== 0 || step !== BACKUP_STEPS.at(-1))
          demandFailure(ended, /the agent on n2 has restarted/)
        await ledger.recovers()
      }
    }),
  ),
  ledgerScene(
    'the agent is killed at each step of a restore, which then goes on',
    async (ledger, { lab }) => {
      const [, n2] = lab.hosts
      for (const step of RESTORE_STEPS) {
        await ledger.write('replaced')
        const { code, out } = await ledger.disturb('restore ledger', step, () => killAgent(n2))
        if (code !== 0) throw new Error(out)
        await ledger.recovers()
        await ledger.demandWord('saved')
        demand(await filesWith(n2, 'replaced'), new RegExp(`^${4 * (RESTORE_STEPS.indexOf(step) + 1)}$`))
      }
    },
  ),
  ledgerScene(
    'the agents of a verification are killed at each step, and the original runs on',
    async (ledger, site) => {
      const [n1] = site.lab.hosts
      const started = () => ledger.exec('stat -c %y /tmp/up')
      const before = await started()
      for (const step of VERIFY_STEPS) {
        // n1 leads the verification, and the progress names the host of the copy.
        const kill = (progress: string) =>
          Promise.all(
            site.lab.hosts
              .filter((host) => host === n1 || progress.startsWith(`on ${host.name}`))
              .map(killAgent),
          )
        const ended = await ledger.disturb('backup ledger --verify', step, kill)
        if (ended.code !== 0 || step !== VERIFY_STEPS.at(-1))
          demandFailure(ended, /the agent on n1 has restarted/)
        await ledger.recovers()
      }
      demand(await ledger.backUp('--verify'), /, and got healthy/)
      if ((await ledger.command('projects')).includes('-verify-')) throw new Error('a restored copy is left')
      if ((await started()) !== before) throw new Error('the original has been restarted')
    },
  ),
]

export const TRANSFER_KILLS: readonly Scene<ProjectSite>[] = [
  ledgerScene(
    'restic is killed while it holds a lock, and the next backup clears that lock',
    async (ledger, { lab }) => {
      // A peer drops the locks of a run that has ended. An SFTP server keeps them.
      const { host: nas } = ledger.nas
      const kill = async (): Promise<void> => {
        await nas.must(`since=$(date -Ins)
        until find ${LOCKS} -type f -newermt $since | grep -q '/[0-9a-f]*$'; do sleep 0.02; done`)
        await lab.hosts[1].must('kill -9 $(pidof restic)')
      }
      await ledger.setSecret(SFTP)
      await ledger.add(SFTP, '--every never')
      await ledger.keepsBackups(SFTP, async () => {
        for (const step of [/^opening/, /^stopping/]) {
          await ledger.write('saved')
          demandFailure(await ledger.disturb('backup ledger', step, kill), /restic was killed/)
          await ledger.recovers()
          await nas.must(`ls ${LOCKS}/*`)
        }
      })
      await ledger.backUp(`--remove ${SFTP.address}`)
    },
  ),
  ledgerScene("the peer's agent is killed during a backup and a restore", (ledger, { lab }) =>
    ledger.keepsBackups(PEER, async () => {
      for (const [words, step] of [
        ['backup ledger', /^saving to/],
        ['backup ledger', /^saving the last/],
        ['restore ledger', /restoring from/],
      ] as const) {
        await ledger.write('saved', 50)
        const ended = await ledger.disturb(words, step, () => killAgent(lab.hosts[2]))
        // restic may outlast the restart.
        if (ended.code !== 0) demandFailure(ended, /failed: .*n3/i)
        await ledger.recovers()
        await ledger.demandWord('saved')
      }
    }),
  ),
]

/** Counts the files with this word among all data of a host, in use or not. */
function filesWith(host: Host, word: string): Promise<string> {
  return host.must(`grep -rlxI ${word} /srv ${PROJECTS_DIR}/ledger* /var/lib/docker/volumes/ledger* | wc -l`)
}

/** Types the command with which a restore has ended. */
async function deleteReplaced(host: Host, said: string): Promise<void> {
  const [listing] = /constellation projects data [\w-]+/.exec(said) ?? []
  if (listing === undefined) throw new Error(`nothing about the replaced data: ${said}`)
  await deleteUnproved(host, listing)
}
