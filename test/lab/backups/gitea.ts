/* Gitea is backed up in each way while a visitor writes, and comes back after the loss of its host and of all hosts. */
import { setTimeout as sleep } from 'node:timers/promises'
import { until } from '../../until.ts'
import type { Writing } from '../gitea/writer.ts'
import { nowMs } from '../machines/visitor.ts'
import type { ProjectSite } from '../projects/site.ts'
import { demand } from '../projects/vault.ts'
import type { Scene } from '../scenes.ts'
import { Application, seconds } from '../standby/application.ts'
import { Gitea, ON_THE_PAIR } from '../standby/gitea.ts'
import { PEER, ProjectBackups, wordsOf } from './backups.ts'
import { type LabTarget, Nas, S3, SFTP } from './nas.ts'

/** Set by the first scene of each group. */
let gitea: Gitea
let backups: ProjectBackups
/** When the command for the newest backup was typed. */
let backedUpMs = 0

export const GITEA: readonly Scene<ProjectSite>[] = [
  {
    what: 'Gitea is stopped briefly for backups to a peer, to S3 and over SFTP',
    async play(site) {
      await start(site, '--on n2', [PEER, S3, SFTP])
      await backUp('backup to all three, with a stop')
    },
  },
  {
    what: '`--verify` starts the backup on another host, and fails no request of the original',
    async play({ lab }) {
      const verify = async () => demand(await backups.backUp('--verify'), /(, and got healthy.*){3}/s)
      demandNoFailure(await gitea.losesNothing('verification', verify))
      const left = await lab.onAll(
        '{ docker ps -a; docker volume ls; docker network ls; } | grep -e -verify- || :',
      )
      demand(left.join(''), /^$/)
    },
  },
  {
    what: 'its host loses its power, and Gitea is restored from the peer',
    async play(site) {
      const [n1, n2] = site.lab.hosts
      await n2.cutPower()
      await until(() => site.lab.contender.isGone(n1, n2), { within: 60_000, why: 'n2 is declared dead' })
      await comesBack('from the peer', () => backups.restoreAfterLoss(`--from ${PEER.address} --on n1`))
      await gitea.losesNothing('return of n2', () => site.mend())
    },
  },
  {
    what: 'a backup with `--dump db=postgres` fails no request, and brings a dropped table back',
    async play() {
      await backups.backUp('--dump db=postgres')
      demandNoFailure(await backUp('backup with a dump'))
      // The dump is older than the files, so the writes in between may be kept in any order.
      gitea.writer.forget(gitea.writer.writes.filter(({ atMs }) => atMs > backedUpMs))
      await gitea.query('drop table issue')
      await comesBack('from the dump', () => backups.restore('--on n2'))
    },
  },
  {
    what: 'a backup from the standby fails no request',
    async play() {
      using _watched = gitea
      await gitea.deploy('--standby-on n3')
      await gitea.armed()
      demandNoFailure(await backUp('backup with a standby'))
    },
  },
]

export const WIPE: readonly Scene<ProjectSite>[] = [
  {
    what: 'Gitea with a standby is backed up to S3 and over SFTP',
    async play(site) {
      await start(site, ON_THE_PAIR, [S3, SFTP])
      await gitea.armed()
      demandNoFailure(await backUp('backup to both'))
    },
  },
  {
    what: 'all hosts are wiped, and three commands after the quick start bring Gitea back from S3',
    async play(site) {
      await wipe(site)
      await comesBack('from S3', async () => {
        await backups.command('setup --projects')
        await backups.setSecret(S3)
        await backups.restoreFrom(S3)
        // The schedule comes back too, and its first backup stops a project without a standby.
        await backups.backUp()
      })
      await site.start()
    },
  },
  {
    what: 'a copy from SFTP has the same writes, and takes neither the route nor the port',
    async play(site) {
      using copy = new Application(site, 'copy')
      await backups.setSecret(SFTP)
      demandNoFailure(
        await gitea.losesNothing('restore as a copy', () => backups.restoreFrom(SFTP, '--as copy --on n1')),
      )
      const issues = await copy.exec('db', "psql -U gitea -Atc 'select name from issue'")
      const commits = await copy.exec(
        'server',
        'git -C /data/git/repositories/ada/notes.git ls-tree main',
        'git',
      )
      demandWrites(issues + commits + (await copy.exec('server', attachmentsIn('/data'))))
      await backups.command('projects remove copy --volumes --yes')
    },
  },
  {
    what: 'restic alone gets the files from S3 and from the folder of the SFTP server',
    async play() {
      const { host } = backups.nas
      for (const target of [S3, SFTP]) {
        await backups.restic(target, 'check --read-data')
        await backups.restic(target, 'restore latest --tag complete --target /tmp/plain')
        await host.must(
          'cd /tmp/plain/backup; test -s volumes/database/PG_VERSION; grep -r gitea/gitea version/files',
        )
        demandWrites(
          await host.must(`${attachmentsIn('/tmp/plain/backup/folders/gitea')}; rm -r /tmp/plain`),
          'attachment',
        )
      }
    },
  },
  {
    what: 'the restored Gitea gets a standby, and is backed up',
    async play() {
      using _watched = gitea
      await gitea.deploy('--standby-on n3')
      await gitea.armed()
      await backUp('backup in the new cluster')
    },
  },
]

export const CLUSTER: readonly Scene<ProjectSite>[] = [
  {
    what: 'all hosts are wiped, and `snapshot restore --from` and `projects restore --all` bring back the cluster and Gitea',
    async play(site) {
      await start(site, ON_THE_PAIR, [S3])
      using _watched = gitea
      await gitea.armed()
      await backups.command('kv put greeting hello')
      await site.write('pages', { 'index.html': 'pushed' })
      await site.command('files push pages ./pages')
      await backUp('backup to S3')
      await backups.command(`snapshot backup --to ${wordsOf(S3)} --yes`)
      await wipe(site)
      await site.start()
      await comesBack('with the cluster', async () => {
        await backups.setSecret(S3)
        await backups.command(
          `snapshot restore --from ${wordsOf(S3)} --password-file -`,
          backups.nas.password,
        )
        await backups.command('projects restore --all --yes')
        for (const host of site.lab.hosts) await site.command('setup', host)
      })
      demand(await backups.command('kv get greeting'), /^hello/)
      await backups.command('files sync pages /srv/pages --once')
      demand(await site.lab.hosts[0].must('grep -Rh pushed /srv/pages/'), /^pushed/)
      await gitea.armed()
      await backups.backUp()
    },
  },
]

/** Deploys Gitea with these flags, and makes the first backup to each target. */
async function start(site: ProjectSite, flags: string, targets: readonly LabTarget[]): Promise<void> {
  gitea = new Gitea(site, 'postgres')
  backups = new ProjectBackups(site, gitea.name, await Nas.of(site.lab))
  await gitea.start(flags)
  for (const target of targets) {
    await backups.setSecret(target)
    await backups.add(target)
  }
}

/** Backs up while the visitor writes. */
function backUp(what: string, flags = ''): Promise<Writing> {
  return gitea.losesNothing(what, async () => {
    // The visitor needs this long for a write of each kind.
    await sleep(8000)
    backedUpMs = nowMs()
    await backups.backUp(flags)
    gitea.site.options.tell(`${what}: took ${seconds(nowMs() - backedUpMs)}`)
  })
}

/** @throws Error unless Gitea then serves all that it had acknowledged before the backup, and takes new writes */
async function comesBack(how: string, restore: () => Promise<unknown>): Promise<void> {
  const fromMs = nowMs()
  await restore()
  const took = seconds(nowMs() - fromMs)
  const lost = (await gitea.verify()).filter(({ atMs }) => atMs < backedUpMs)
  if (lost.length > 0) throw new Error(`the restore ${how} lacks ${JSON.stringify(lost)}`)
  gitea.site.options.tell(`restored ${how} in ${took}, with ${gitea.writer.writes.length} writes`)
  for (const kind of ['issue', 'attachment', 'commit'] as const) await gitea.writer.write(kind)
}

/** Gives all hosts empty disks, and types the quick start. */
async function wipe({ lab }: ProjectSite): Promise<void> {
  await lab.wipe()
  demand(
    (await lab.onAll('docker images -q gitea/gitea; find /var/lib/constellation* -mindepth 1')).join(''),
    /^$/,
  )
  await lab.contender.install(lab)
}

/** Returns the command that prints the id with which each attachment in Gitea's folder ends. */
function attachmentsIn(folder: string): string {
  return `find ${folder} -path '*/attachments/*' -type f -exec tail -c 36 {} +`
}

/** @throws Error unless the text has the id of each write from before the backup, or of each of one kind */
function demandWrites(text: string, only?: 'attachment'): void {
  const lacking = gitea.writer.writes.filter(
    ({ kind, id, atMs }) => atMs < backedUpMs && kind === (only ?? kind) && !text.includes(id),
  )
  if (lacking.length > 0) throw new Error(`the backup lacks ${JSON.stringify(lacking)}`)
}

function demandNoFailure({ failures }: Writing): void {
  if (failures.length > 0) throw new Error(`requests have failed: ${failures.join('; ')}`)
}
