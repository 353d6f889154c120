/* The real routes, records and forecast of many projects, over hosts that the caller plays. */

import type { Test } from 'tap'
import { projectForecast } from '../../../../agent/features/projects/forecast/forecast.ts'
import { findOutages } from '../../../../agent/features/projects/serving/outages.ts'
import { verdictOf } from '../../../../agent/features/what-if/answers.ts'
import { lossOf } from '../../../../agent/features/what-if/scenarios.ts'
import { diagnose } from '../../../../agent/findings/diagnosis.ts'
import type { Finding } from '../../../../agent/findings/finding.ts'
import { CatalogStore } from '../../../../discovery/catalog/store.ts'
import { reconcileGroups } from '../../../../providers/projects/groups/reconcile.ts'
import { backupQueueOf } from '../../../../providers/projects/model/backups/policy.ts'
import type { Project } from '../../../../providers/projects/model/project.ts'
import { host } from '../../../agent/features/projects/api/fixtures.ts'
import { projectServer, requestOf, WEB, WITH_DB } from '../../../agent/features/projects/api/server.ts'
import { listen } from '../../../agent/http/harness.ts'
import { clientOf, rules } from '../../../agent/security/access/fixtures.ts'
import { TABLES } from '../../../agent/tables.ts'
import { silent } from '../../../consensus/cluster.ts'
import { FakeMembership, record } from '../../../discovery/catalog/fixtures.ts'

const HOUR_MS = 3_600_000

/** The rules of somebody who sees the whole cluster, and may deploy. */
export const OWNER = rules('operator read, node * read, service * read, agent * read, project write')

/** A project of the site. With `standby` or `backup` it has data. */
export interface Sample {
  readonly name: string
  readonly on: readonly string[]
  readonly domain?: string
  readonly hasData?: true
  readonly standby?: { readonly on: string; readonly ageMs: number; readonly confirmsWrites?: true }
  /** It was saved 6 hours ago, and restored as a test 2 days ago. */
  readonly backup?: string
}

/** The projects of the picture in the README. */
export const SAMPLES: readonly Sample[] = [
  {
    name: 'gitea',
    on: ['n1'],
    domain: 'git.example.com',
    standby: { on: 'n2', ageMs: 400, confirmsWrites: true },
    backup: 's3:https://s3.example.com/backups',
  },
  {
    name: 'photos',
    on: ['n2'],
    domain: 'photos.example.com',
    standby: { on: 'n3', ageMs: 2100 },
    backup: 'n1',
  },
  { name: 'site', on: ['n1', 'n3'], domain: 'www.example.com' },
  { name: 'wiki', on: ['n1'], domain: 'wiki.example.com', hasData: true },
]

/** Serves the web UI of n1 in a cluster of hosts n1, n2, … that run these projects. The first host has a floating address. */
export async function mapSite(
  t: Pick<Test, 'teardown'>,
  hostCount: number,
  samples: readonly Sample[],
  findings: readonly Finding[] = [],
) {
  const names = Array.from({ length: hostCount }, (_, index) => `n${index + 1}`)
  const membership = new FakeMembership('n1')
  const catalog = new CatalogStore({ membership, log: silent })
  catalog.start()
  for (const name of names) {
    membership.set(name, { address: `10.0.0.${name.slice(1)}:7946` })
    catalog.put(record(name, 1, [], []), 0)
  }
  const mayBeStale = (): boolean => server.consensus.leader === null
  const server = await projectServer(t as Test, {
    ...{ membership, catalog },
    leases: {
      list: () => (hostCount < 3 ? [] : [{ name: 'lb_leader', holder: 'n1', address: '10.0.0.50' }]),
    },
    reports: { offer() {}, ask: async () => ({ misses: [], containers: [], polledAgoMs: null }) },
    findings: {
      codes: TABLES.codes,
      outages: async () => findOutages({ cluster: context.clusterOf(), mayBeStale: mayBeStale() }),
      subscribe(listener) {
        listener(diagnose(TABLES.codes, findings))
        return () => {}
      },
    },
    async whatIf({ node }, signal) {
      const members = membership.members()
      const left = members.filter(({ name, status }) => name !== node && status === 'alive')
      const now = { local: membership.local(), members, status: consensus.status() }
      const forecast = await projectForecast({ views: {}, readiness: { complete: true } }, context, signal)
      const all = await forecast(lossOf(now, left, left.length > hostCount / 2), [])
      const consequences = all.toSorted((a, b) => Number(b.outcome === 'down') - Number(a.outcome === 'down'))
      const scenario = { target: node, hosts: [node], verdict: verdictOf(consequences), consequences }
      return { mayBeStale: mayBeStale(), alreadyDown: [], scenarios: [scenario] }
    },
  })
  const { context, consensus, world, write } = server
  const { store, clusterOf } = context
  const [peer] = consensus.status().peers
  consensus.extra = {
    id: 'n1',
    leader: 'n1',
    peers: names.slice(0, 5).map((id) => ({ ...peer, id, leader: id === 'n1' })),
  }

  world.nodes = names.map((name) => host(name))
  const sampleOf = new Map(samples.map((each) => [each.name, each]))
  const isUp = (node: string): boolean => world.nodes.some(({ name, isAlive }) => name === node && isAlive)
  const poolOf = (project: string, node: string) => {
    const { standby } = sampleOf.get(project)
    return isUp(node) && standby
      ? { ageMs: node === standby.on ? standby.ageMs : null, snapshots: [], pauseMs: null }
      : null
  }
  Object.assign(context, {
    clusterOf: () => ({
      ...clusterOf(),
      poolsOf: (name: string) => poolReportsOf(store.projects.values.get(name)),
    }),
    urlsOf: async (name: string) =>
      [sampleOf.get(name)?.domain ?? []].flat().map((each) => `https://${each}/`),
  })
  Object.assign(context.pools, {
    statusOf: async (project: string, node: string) => poolOf(project, node),
    briefsOn: async (node: string, projects: string[]) => projects.map((each) => poolOf(each, node)),
  })

  async function add({ name, on, hasData, standby, backup }: Sample): Promise<void> {
    const isStateful = Boolean(hasData ?? standby ?? backup)
    const request = requestOf(isStateful ? WITH_DB : WEB, {
      placement: { on: { kind: 'nodes', nodes: on }, copies: { min: on.length, max: on.length } },
      ...(standby && { standby: { on: standby.on } }),
    })
    const homes = isStateful ? [{ node: on[0], places: { 'volume:db': { volume: `${name}_db` } } }] : []
    await server.run(request, { homes }, name)
    if (standby) {
      const old = server.record(name)
      await write(store.prefixes.projects + name, {
        ...old,
        standby: { ...old.standby, state: 'armed', ...(standby.confirmsWrites && { writes: 'confirming' }) },
        assignments: old.assignments.map((each) => ({
          ...each,
          isGuarded: !each.role,
          mayRunUnguarded: false,
        })),
      })
    }
    await settle(name)
    if (backup) await addBackup(name, backup, on[0])
  }

  /** Lets the hosts report that they have done their orders, until the scheduler has no further ones. */
  async function settle(name: string): Promise<void> {
    for (let round = 0; round < 10; round++) {
      for (const { node, generation, version } of server.record(name).assignments) {
        const ready = {
          state: 'ready',
          text: '',
          running: version,
          prepared: [1],
          data: [],
          places: {},
          downMs: null,
        }
        await write(`${store.prefixes.reports}${name}/${node}`, { project: name, node, generation, ...ready })
      }
      const old = server.record(name)
      const [next] = reconcileGroups([old], () => ({
        ...context.clusterOf(),
        lasted: () => 0,
        cpu: new Map(),
      }))
      if (next === old) return
      await write(store.prefixes.projects + name, next)
    }
    throw new Error(`the scheduler does not come to rest with ${name}`)
  }

  async function addBackup(name: string, address: string, node: string): Promise<void> {
    const schedule = { everyMs: 24 * HOUR_MS, verifyEveryMs: 168 * HOUR_MS, keep: { daily: 7 }, sinceMs: 0 }
    const targets = [{ id: 't', address, secret: null, password: 'r1', ...schedule }]
    await write(store.prefixes.backups + name, {
      name,
      targets,
      password: 'r1',
      anchorMs: 0,
      dumps: [],
      excludes: [],
    })
    // A backup from before the first deploy would be that of a former project of this name.
    const [record, at] = [server.record(name), new Date(Date.now() - 72 * HOUR_MS).toISOString()]
    await write(store.prefixes.projects + name, {
      ...record,
      versions: record.versions.map((each) => ({ ...each, at })),
    })
    const ran = (hours: number) => {
      const endedMs = Date.now() - hours * HOUR_MS
      const last = { isOk: true, text: 'done', node, startedMs: endedMs, endedMs }
      return { isRequested: false, last, lastOk: last, failures: 0 }
    }
    await write(store.prefixes.queues + backupQueueOf(name), {
      running: null,
      tasks: { 'backup/t/': ran(6), 'verify/t/': ran(49) },
    })
  }

  for (const sample of samples) await add(sample)
  return {
    ...server,
    port: await listen(server.app),
    /** Turns access control on, and returns the secret of a token with these rules. */
    async tokenWith(Rules: string): Promise<string> {
      // The switch waits for each living host, and the other hosts are only played.
      for (const each of [membership, server.membership])
        for (const name of names)
          each.set(name, { status: name === 'n1' ? 'alive' : 'failed', meta: { acl: '0' } })
      const { secret } = (await server.anonymous('PUT /api/v1/access/enable')).json()
      for (const name of names) membership.set(name, { status: 'alive' })
      const operator = clientOf(server.app, secret)
      await operator('PUT /v1/acl/policy', { Name: 'own', Rules })
      return (await operator('PUT /v1/acl/token', { Policies: [{ Name: 'own' }] })).json().SecretID
    },
    /** Lets a host fail. No scheduler runs, so nothing takes over. */
    lose(name: string): void {
      world.nodes = world.nodes.map((each) =>
        each.name === name ? host(name, { status: 'lost', isAlive: false }) : each,
      )
      membership.set(name, { status: 'failed' })
    },
  }
}

function poolReportsOf(project: Project | undefined) {
  if (!project?.standby) return new Map()
  const { name, standby, homes } = project
  const sound = {
    project: name,
    pool: standby.pool,
    newestEpoch: 1,
    copiedAtMs: null,
    problem: null,
    unsent: [],
    isTight: false,
  }
  return new Map([
    ...homes.map(({ node }) => [node, { ...sound, node, liveEpoch: 1, currentEpoch: null }] as const),
    [standby.node, { ...sound, node: standby.node, liveEpoch: 0, currentEpoch: 1 }],
  ])
}

/** Returns projects that are spread over the hosts: a quarter without data, and most others with a standby and a backup. */
export function manySamples(hosts: number, projects: number): Sample[] {
  const hostAt = (index: number): string => `n${(index % hosts) + 1}`
  return Array.from({ length: projects }, (_, index): Sample => {
    const name = `app${index + 1}`
    const base = { name, on: [hostAt(index)], domain: `${name}.example.com` }
    if (index % 4 === 0) return { ...base, on: [hostAt(index), hostAt(index + 11)] }
    if (index % 10 === 3) return { ...base, hasData: true }
    return {
      ...base,
      standby: { on: hostAt(index + 1 + (index % 7)), ageMs: 500 + 40 * index },
      backup: hostAt(index + 15),
    }
  })
}
