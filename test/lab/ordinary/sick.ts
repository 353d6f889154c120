/* Docker restarts, hangs or stays stopped on the holder, or its disk fails, while its agent goes on renewing the lease. */
import { execFileSync } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Host } from '../../real/hosts/host.ts'
import { median } from '../../real/thirty/table.ts'
import { until } from '../../until.ts'
import { api } from '../contenders/constellation.ts'
import { NEW_USER, Writer } from '../gitea/writer.ts'
import { asAdmin, PROJECTS_DIR } from '../lab.ts'
import { makeImages } from '../machines/images.ts'
import { nowMs } from '../machines/visitor.ts'
import type { Group } from '../projects/groups.ts'
import type { ProjectSite } from '../projects/site.ts'
import { eventually, type Scene } from '../scenes.ts'
import { Application, type ArmedPair, seconds } from '../standby/application.ts'
import { composeFile } from '../standby/compose.ts'
import { Gitea, lossMsOf } from '../standby/gitea.ts'

const RATIO_MAX = 1.2
const LOSS_MS_MAX = 10_000
const WAIT_MS = 200_000
const MAILER = `services:
  mailer:
    image: busybox:stable
    command: [ sh, -c, "trap exit TERM; sleep 1d & wait" ]
`
/** The control group of a container that Docker has started just before its hang, and never described. */
const UNKNOWN_GROUP = `docker-${'0'.repeat(64)}.scope`

const signalDocker = (host: Host, signal: 'STOP' | 'CONT'): Promise<string> =>
  host.must(`kill -${signal} $(systemctl show -P MainPID docker)`)

const giteas = new WeakMap<ProjectSite, Gitea>()

/** Returns the Gitea that the scenes of a group share. */
async function giteaOf(site: ProjectSite): Promise<Gitea> {
  if (!giteas.has(site)) await giteas.getOrInsert(site, new Gitea(site, 'postgres')).start()
  return giteas.get(site) as Gitea
}

async function runsOn({ name, watch }: Application, host: Host): Promise<void> {
  await until(() => watch.hosts.includes(host), { within: WAIT_MS, why: `${name} runs on ${host.name}` })
}

/** Returns a scene that begins with an armed Gitea, and ends with the former holder as its standby. */
function takeover(what: string, act: (gitea: Gitea, pair: ArmedPair) => Promise<void>): Scene<ProjectSite> {
  const play = async (site: ProjectSite): Promise<void> => {
    const gitea = await giteaOf(site)
    const pair = await gitea.armed()
    try {
      await act(gitea, pair)
      if ((await gitea.armed()).standby !== pair.holder) throw new Error('the old holder is not the standby')
      gitea.watch.requireOneWriter()
    } catch (error) {
      site.options.tell((await pair.holder.run('journalctl -u constellation -n 40 | cut -c -400')).out)
      throw error
    }
  }
  return { what, play }
}

/** Lets the visitor write through a fault after which no last snapshot can be sent. */
async function losesLittle(gitea: Gitea, standby: Host, fault: () => unknown): Promise<void> {
  let faultAtMs = 0
  const { gapMs } = await gitea.writer.during(async () => {
    await sleep(3000)
    faultAtMs = nowMs()
    await fault()
    await runsOn(gitea, standby)
  })
  const lost = await gitea.verify()
  const lossMs = lossMsOf(lost, faultAtMs)
  gitea.site.options.tell(
    `down for ${seconds(gapMs)}; ${lost.length} writes of the last ${seconds(lossMs)} lost`,
  )
  if (lossMs > LOSS_MS_MAX) throw new Error(`the writes of ${seconds(lossMs)} are lost`)
}

const RESTART: Scene<ProjectSite> = {
  what: `a restart of Docker moves nothing, loses nothing, and costs at most ${RATIO_MAX} times the downtime of plain Compose`,
  async play(site) {
    const [, n2] = site.lab.hosts
    const downtimeOf = async (writer: Writer): Promise<number> => {
      const gaps: number[] = []
      for (let round = 0; round < site.options.rounds; round++)
        gaps.push(
          (await writer.during(() => n2.must('systemctl reset-failed; systemctl restart docker'))).gapMs,
        )
      return median(gaps)
    }
    await makeImages(n2, 'gitea', 'postgres', 'redis')
    await site.write('plain', { 'compose.yaml': composeFile('plain', 'postgres', 0) }, n2)
    await asAdmin(n2, 'cd plain; docker compose up -d --wait', WAIT_MS)
    const plain = new Writer(
      site.lab,
      'plain.example.com',
      await n2.must(`docker exec -u git plain ${NEW_USER}`),
    )
    await eventually('Traefik routes to Gitea', () => plain.start())
    const plainMs = await downtimeOf(plain)
    await asAdmin(n2, 'cd plain; docker compose down --volumes')

    // The database of a project that has never moved has no `start_interval`, which is the slowest case.
    const gitea = await giteaOf(site)
    const { epoch } = await gitea.armed()
    const ownMs = await downtimeOf(gitea.writer)
    const figures = `down for ${seconds(ownMs)}, and under plain Compose for ${seconds(plainMs)}`
    site.options.tell(figures)
    await gitea.tellOwnStart(n2)
    if (ownMs > RATIO_MAX * plainMs) site.missedTimes.push(figures)
    if ((await gitea.verify()).length > 0) throw new Error('the restart has lost writes')
    if ((await gitea.armed()).epoch !== epoch) throw new Error('the restart has led to a takeover')
  },
}

const HANG = takeover(
  'a holder whose Docker hangs keeps its leases without a proof, and with one hands over without a loss',
  async (gitea, { holder, standby }) => {
    const { site } = gitea
    using mailer = new Application(site, 'mailer')
    await makeImages(holder, 'busybox')
    await site.write('mailer', { 'compose.yaml': MAILER }, holder)
    await site.command(`deploy ./mailer --once --on ${holder.name},${standby.name} --copies 1`, holder)
    if (!mailer.watch.hosts.includes(holder)) await site.command(`projects move mailer ${holder.name} --yes`)
    await eventually('the spare has the image', () => standby.must('docker images | grep busybox'))
    await gitea.armed()
    const isReported = async (): Promise<void> => {
      await sleep(2000)
      const { findings } = await api<{ findings: { code: string }[] }>(standby, 'findings')
      const own = findings.filter(({ code }) => code === 'project-holder-sick')
      if (JSON.stringify(own).match(/"seen":"[^}]*cannot prove/g)?.length !== 2)
        throw new Error(JSON.stringify(findings))
    }
    await gitea.losesNothing('a hang of Docker', async () => {
      await signalDocker(holder, 'STOP')
      await holder.must(`setsid -f systemd-run --scope --unit ${UNKNOWN_GROUP} sleep 1d >/dev/null 2>&1`)
      await eventually('a finding says why each lease is kept', isReported, WAIT_MS)
      if (![gitea, mailer].every(({ watch }) => watch.hosts.includes(holder)))
        throw new Error('a project was killed although its lease could not be released')
      await holder.must(`systemctl stop ${UNKNOWN_GROUP}`)
      await Promise.all([runsOn(gitea, standby), runsOn(mailer, standby)])
    })
    await signalDocker(holder, 'CONT')
    await gitea.armed()
    mailer.watch.requireOneWriter()
    if ((await gitea.snapshots('unsent')).length > 0) throw new Error('the old holder has unsent writes')
  },
)

const DISK = takeover('a holder whose disk refuses writes lets go', async (gitea, { holder, standby }) => {
  const image = `/proc/${holder.pid}/root${await holder.must(`ls ${PROJECTS_DIR}/.pools/*/image`)}`
  // The loop device answers with I/O errors while its file is immutable.
  await losesLittle(gitea, standby, () => execFileSync('chattr', ['+i', image])).finally(() =>
    execFileSync('chattr', ['-i', image]),
  )
  await holder.powerOff()
  await gitea.site.mend()
})

const STOPPED = takeover(
  'a holder whose Docker stays stopped lets go, and has sent its last writes',
  async (gitea, { holder, standby }) => {
    await gitea.losesNothing('a stop of Docker', async () => {
      await sleep(3000)
      await holder.must('systemctl stop docker.socket docker')
      await runsOn(gitea, standby)
    })
    await gitea.site.mend()
  },
)

const CUT_OFF = takeover(
  'the guard kills on a host that is cut off while its Docker hangs',
  async (gitea, { holder, standby }) => {
    await losesLittle(gitea, standby, () => signalDocker(holder, 'STOP').then(() => holder.pullCable()))
    await signalDocker(holder, 'CONT')
    await gitea.site.mend()
  },
)

export const SICK_GROUPS: readonly Group[] = [
  {
    name: 'sick-docker',
    what: 'a restart of Docker beside plain Compose, and a hang',
    isTimed: true,
    scenes: [RESTART, HANG],
  },
  {
    name: 'sick-loss',
    what: 'a failing disk, a stopped Docker, and a hang without a cable',
    scenes: [DISK, STOPPED, CUT_OFF],
  },
]
