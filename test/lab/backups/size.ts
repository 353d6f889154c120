/* A large project is backed up and restored beside plain restic, on the same host and to the same server. */

import { median } from '../../median.ts'
import type { Host } from '../../real/hosts/host.ts'
import { api } from '../contenders/constellation.ts'
import { PROJECTS_DIR, quoted } from '../lab.ts'
import { nowMs } from '../machines/visitor.ts'
import { forgetPeak, memory } from '../projects/agents.ts'
import type { ProjectSite } from '../projects/site.ts'
import type { Scene } from '../scenes.ts'
import { seconds } from '../standby/application.ts'
import { LONG_MS, PEER, ProjectBackups } from './backups.ts'
import { Nas, S3, S3_VARIABLES } from './nas.ts'

const RATIO_MAX = 1.3
/** The time of a large file is only reported: its bytes pass through the agent and the client, which `restic dump` spares. */
const SINGLE_FILES = [
  { what: 'a file of 20 kB', path: '10/ab', ratioMax: 2 },
  { what: 'the large file', path: 'big', ratioMax: Number.POSITIVE_INFINITY },
]
const EXTRA_MEGABYTES_MAX = 100
const COMPOSE = { services: { store: { image: 'nginx', volumes: ['data:/data'] } }, volumes: { data: {} } }
const ENTER = `cd $(docker inspect -f '{{(index .Mounts 0).Source}}' $(docker ps -q -f label=com.docker.compose.project=large))`
/** One file of $MEGABYTES, as many bytes in files of 20 kB, and one of each odd kind. */
const FILL = `head -c $((MEGABYTES * 1000000)) /dev/urandom >big
  for n in $(seq $((MEGABYTES / 10))); do mkdir $n; head -c 10MB /dev/urandom | split -b 20kB - $n/; done
  chown -R 70:71 1; chmod 2750 2; chmod 1777 3; chmod 4711 4/aa; chmod 0 4/ab; chown 1000:1000 .; chmod 750 .
  ln 5/aa 6/hard; ln -s ../big 6/soft; ln -s /nowhere 6/dangling; chown -h 70 6/soft; mkfifo 6/pipe; mkdir empty; : >'6/ä b'
  setfattr -n user.note -v kept 7 7/aa; setfacl -m u:70:rw 7/ab; setfacl -dm g:71:rx 8
  setfattr -n security.capability -v 0sAQAAAgAgAAAAAAAAAAAAAAAAAAA= 7/ac`
const DESCRIBE = `{ stat -c '%u:%g %a' .; find . -mindepth 1 -printf '%p %y %U:%G %m %n %T@ %l\\n'; find . -type f -exec cksum {} +
  getfattr -RPhd -m - . | awk -v RS= '{ for (i = 4; i <= NF; i++) print $3, $i }'; } | sort`
/** On the same disk as the volumes. */
const SCRATCH = `${PROJECTS_DIR}/.plain`
const PLAIN = `${S3_VARIABLES.join(' ')} RESTIC_PASSWORD=plain restic -q --cache-dir ${SCRATCH}/cache -r ${S3.address}/plain`

export const SIZE: Scene<ProjectSite> = {
  what: 'a large file and many small ones come back equal, in at most 1.3 times the time of plain restic',
  async play(site) {
    const { lab, options } = site
    const [n1, n2] = lab.hosts
    const backups = new ProjectBackups(site, 'large', await Nas.of(site.lab))
    const inVolume = (command: string) => n2.must(`${ENTER}; ${command}`, '', LONG_MS)
    const term = async () => (await api<{ term: number }>(n1, 'status')).term
    const timed = async (act: () => Promise<unknown>): Promise<number> => {
      // No run pays for the unwritten pages of the one before it.
      await Promise.all([lab.onAll(`sync -f ${PROJECTS_DIR}`), backups.nas.host.must('sync -f /srv')])
      const fromMs = nowMs()
      await act()
      return nowMs() - fromMs
    }
    const restored = async (from: string): Promise<number> => {
      await inVolume('find . -mindepth 1 -delete')
      const tookMs = await timed(() => backups.restore(`--from ${from}`))
      const difference = await inVolume(`${DESCRIBE} | diff /root/described - | head -20`)
      if (difference !== '') throw new Error(`the files from ${from} differ:\n${difference}`)
      return tookMs
    }
    await site.write('large', { 'compose.yaml': JSON.stringify(COMPOSE) })
    await site.command('deploy ./large --on n2')
    await backups.setSecret(S3)
    await inVolume(
      `MEGABYTES=${site.scaled(1000)}; ${FILL}; ${DESCRIBE} >/root/described; grep -q 7/aa.user.note /root/described`,
    )

    const plainBackup = await timed(() => inVolume(`${PLAIN} init; ${PLAIN} backup .`))
    // A restore by Constellation also ends only when the files are on the disk.
    const plainRestore = await timed(() =>
      inVolume(`${PLAIN} restore latest --target ${SCRATCH}/files; sync -f .`),
    )
    await n2.must(`rm -r ${SCRATCH}`)
    const [termBefore, before] = await Promise.all([term(), Promise.all(lab.hosts.map(forgetPeak))])
    const problems: string[] = []
    const compare = (what: string, ownMs: number, plainMs: number, ratioMax = RATIO_MAX): void => {
      const text = `${what}: ${seconds(ownMs)}, plain restic ${seconds(plainMs)}, ${(ownMs / plainMs).toFixed(2)} times`
      options.tell(text)
      if (ownMs > ratioMax * plainMs) site.missedTimes.push(text)
    }
    /** Both run on `host`, which has the repository if that is on a disk. They take turns, and each has its cache. */
    const fetchFiles = async (from: string, host: Host, repository: string): Promise<void> => {
      const restic = `${S3_VARIABLES.join(' ')} RESTIC_PASSWORD=${quoted(backups.nas.password)} restic -q --cache-dir ${SCRATCH}/cache`
      const run = (command: string) =>
        host.must(`mkdir -p ${SCRATCH}; cd ${SCRATCH}; ${command}`, '', LONG_MS)
      for (const { what, path, ratioMax } of SINGLE_FILES) {
        const [own, plain]: number[][] = [[], []]
        for (let turn = 0; turn < 3; turn++) {
          plain.push(
            await timed(() =>
              run(`${restic} -r ${repository} dump latest /backup/volumes/data/${path} >plain`),
            ),
          )
          own.push(await timed(() => run(`constellation projects cp large store:/data/${path} own --at 0s`)))
          await run('cmp plain own && rm plain own')
        }
        compare(`${what} from ${from}`, median(own), median(plain), ratioMax)
      }
    }
    compare('first backup to S3', await timed(() => backups.add(S3)), plainBackup)
    compare('restore from S3', await restored(S3.address), plainRestore)
    await fetchFiles('S3', n2, `${S3.address}/large`)
    options.tell(`first backup to a peer: ${seconds(await timed(() => backups.add(PEER)))}`)
    options.tell(`restore from a peer: ${seconds(await restored(PEER.address))}`)
    await fetchFiles('a peer', lab.host(PEER.address), `${PROJECTS_DIR}/.backups/large`)

    const extra = await Promise.all(
      lab.hosts.map(async (host, at) => (await memory(host, 'VmHWM')) - (before[at] ?? 0)),
    )
    options.tell(
      `the peak memory of the agents of n1, n2 (data) and n3 (peer) grew by ${extra.join(', ')} MB`,
    )
    if (Math.max(...extra) >= EXTRA_MEGABYTES_MAX) problems.push('an agent takes too much memory')
    if ((await term()) !== termBefore) problems.push('there was an election')
    if (problems.length > 0) throw new Error(problems.join('; '))
  },
}
