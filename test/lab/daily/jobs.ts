/* Jobs that run each minute, under faults. The judges are the lines that their containers write, on the clock that all hosts share. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { JobEntry, JobList } from '../../../agent/features/projects/api/jobs/answers.ts'
import type { Host } from '../../real/hosts/host.ts'
import { api } from '../contenders/constellation.ts'
import { gapsOf, runsOf } from '../projects/runs.ts'
import type { ProjectSite } from '../projects/site.ts'
import { eventually, type Scene } from '../scenes.ts'

const MINUTE_MS = 60_000
const MINUTES_A_ROUND = 4
const LOGS = '/var/log/jobs'

/** A run of `floating` lasts longer than a minute, so that the next one is due whenever a fault comes. */
const PROJECTS = {
  floating: { seconds: 70, flags: '--copies 2', volumes: '' },
  standby: { seconds: 20, flags: '--standby', volumes: ', "data:/data"' },
  tied: { seconds: 20, flags: '', volumes: ', "data:/data"' },
}
type Name = keyof typeof PROJECTS
const NAMES = Object.keys(PROJECTS) as Name[]

function composeOf(name: Name): string {
  const script = `read run </proc/sys/kernel/random/uuid; echo $CONSTELLATION_JOB_TIME | tee -a /logs/${name}.times; sync /logs/${name}.times
for i in $(seq ${PROJECTS[name].seconds * 2}); do read now rest </proc/uptime; echo "$run $now" >>/logs/${name}; sleep 0.5; done`
  return `services:
  tick:
    image: nginx
    command: [sh, -c, ${JSON.stringify(script.replaceAll('$', '$$$$'))}]
    volumes: ["${LOGS}:/logs"${PROJECTS[name].volumes}]
volumes: { data: }
x-constellation:
  shared: ["${LOGS}"]
  services:
    tick: { schedule: "* * * * *", timezone: Europe/Berlin, timeout: 3m }
`
}

const signal = (name: string) => `systemctl kill --kill-whom=main -s ${name} constellation`

const FAULTS: readonly (readonly [
  what: string,
  of: Name,
  seconds: number,
  inflict: (host: Host, others: readonly Host[]) => Promise<unknown>,
])[] = [
  ['a pulled cable', 'floating', 60, (host) => host.pullCable()],
  ['a power cut', 'tied', 125, (host) => host.cutPower()],
  [
    'an agent that stays dead',
    'floating',
    60,
    (host) => host.must(`${signal('KILL')}; systemctl stop constellation`),
  ],
  ['no quorum', 'tied', 125, (_, others) => Promise.all(others.map((each) => each.pullCable()))],
  ['kill -9', 'floating', 5, (host) => host.must(signal('KILL'))],
  ['a power cut', 'standby', 60, (host) => host.cutPower()],
  ['a frozen agent', 'floating', 45, (host) => host.must(signal('STOP'))],
  ['a restart of Docker', 'tied', 5, (host) => host.must('systemctl restart docker')],
  [
    'a power cut of all',
    'floating',
    5,
    (host, others) => Promise.all([host, ...others].map((each) => each.cutPower())),
  ],
  ['a pulled cable', 'standby', 60, (host) => host.pullCable()],
]

async function historyOf({ lab }: ProjectSite, name: Name): Promise<JobEntry[]> {
  return (await api<JobList>(lab.hosts[0], `projects/${name}/jobs`)).jobs[0]?.history ?? []
}

/** Waits until a container of the job runs, and returns its host. */
function busyHost(site: ProjectSite, name: Name): Promise<Host> {
  return eventually(
    `a run of ${name} has begun`,
    async () => {
      const [host] = Object.keys(await site.running(name))
      if (host === undefined) throw new Error('none runs')
      return site.lab.host(host)
    },
    4 * MINUTE_MS,
  )
}

/** Each entry that is bad for the first time must be a finding now. */
async function checkFindings(site: ProjectSite, name: Name, seen: Map<string, JobEntry>): Promise<void> {
  for (const { time, result } of await historyOf(site, name)) {
    if (!/failed|missed/.test(result) || seen.get(time)?.result === result) continue
    await eventually(`${name}: the ${result} run of ${time} is a finding`, async () => {
      const { findings } = await api<{ findings: { id: string }[] }>(site.lab.hosts[0], 'findings')
      const isCorrected = (await historyOf(site, name)).some(
        (each) => each.time === time && each.result === 'succeeded',
      )
      if (!isCorrected && !findings.some(({ id }) => id === `project-job-${result}::${name}/tick`))
        throw new Error(JSON.stringify(findings))
    })
  }
  for (const entry of await historyOf(site, name)) seen.set(entry.time, entry)
}

async function judge(
  { lab, options }: ProjectSite,
  name: Name,
  entries: readonly JobEntry[],
): Promise<string[]> {
  const read = async (file: string) =>
    Object.fromEntries(
      await Promise.all(
        lab.hosts.map(async (host) => [host.name, await host.must(`cat ${LOGS}/${file}`)] as const),
      ),
    )
  const begun = Object.values(await read(`${name}.times`))
    .flatMap((text) => text.match(/[\dT:-]+Z/g) ?? [])
    .map(Date.parse)
  const told = entries
    .flatMap(({ time, result, missed }) =>
      Array.from({ length: missed?.count ?? 1 }, (_, at) => ({
        ms: Date.parse(time) + at * MINUTE_MS,
        result,
      })),
    )
    .sort((a, b) => a.ms - b.ms)
  const counts = [...Map.groupBy(told, ({ result }) => result)].map(
    ([result, same]) => `${same.length} ${result}`,
  )
  options.tell(`${name}: ${told.length} times, ${counts.join(', ')}; ${begun.length} containers`)
  for (const text of new Set(entries.map((each) => each.text).filter(Boolean))) options.tell(`  ${text}`)
  return [
    new Set(begun).size < begun.length && 'a time has two runs',
    gapsOf(runsOf(await read(name))).some((gap) => gap <= 0) && 'two runs overlap',
    told.some(({ ms }, at) => ms !== (told[0]?.ms ?? 0) + at * MINUTE_MS) &&
      'the history lacks or repeats a time',
    begun.some((ms) => !told.some((each) => each.ms === ms && each.result !== 'missed')) &&
      'a run is not in the history',
    told.some(({ ms, result }) => result === 'succeeded' && !begun.includes(ms)) && 'a success has not run',
  ].flatMap((fault) => (fault ? `${name}: ${fault}` : []))
}

export const JOBS: readonly Scene<ProjectSite>[] = [
  {
    what: 'under faults no time has two runs, no runs overlap, and each missed time is reported',
    async play(site) {
      const { lab, options } = site
      const seen = new Map(NAMES.map((name) => [name, new Map<string, JobEntry>()]))
      for (const name of NAMES) {
        await lab.onAll(`mkdir -p ${LOGS}; touch ${LOGS}/${name} ${LOGS}/${name}.times; sync -f ${LOGS}`)
        await site.write(name, { 'compose.yaml': composeOf(name) })
        await site.command(`deploy ${name} ${PROJECTS[name].flags}`)
      }
      const endMs = Date.now() + options.rounds * MINUTES_A_ROUND * MINUTE_MS
      for (let turn = 0; Date.now() < endMs; turn++) {
        const [what, name, seconds, inflict] = FAULTS[turn % FAULTS.length] as (typeof FAULTS)[number]
        const host = await busyHost(site, name)
        options.tell(`${what} during a run of ${name} on ${host.name}`)
        await inflict(host, lab.others(host))
        await sleep(seconds * 1000)
        await site.mend()
        for (const [each, entries] of seen) await checkFindings(site, each, entries)
      }
      const mendedAt = new Date().toISOString()
      const faults: string[] = []
      for (const [name, entries] of seen) {
        await eventually(
          `${name} succeeds again`,
          async () => {
            await checkFindings(site, name, entries)
            if (
              !entries
                .values()
                .some(({ result, run }) => result === 'succeeded' && (run?.endedAt ?? '') > mendedAt)
            )
              throw new Error(await site.command(`projects jobs ${name}`))
          },
          4 * MINUTE_MS,
        )
        await site.command(`projects stop ${name}`)
        for (const entry of await historyOf(site, name)) entries.set(entry.time, entry)
        faults.push(...(await judge(site, name, [...entries.values()])))
      }
      if (faults.length > 0) throw new Error(faults.join('; '))
    },
  },
]
