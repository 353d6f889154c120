import { Registry } from 'prom-client'
import t from 'tap'
import { alertSource } from '../../../../../agent/features/notify/alert-source.ts'
import { examineProject } from '../../../../../agent/features/projects/findings/project-findings.ts'
import {
  examineBackups,
  hintAtBackups,
} from '../../../../../agent/features/projects/findings/rules/backups.ts'
import { isExpected } from '../../../../../agent/features/projects/findings/rules/expected.ts'
import { setUpBackupMetrics, setUpMetrics } from '../../../../../agent/features/projects/wiring/metrics.ts'
import { unknownProjects } from '../../../../../agent/features/projects/wiring/parts/findings.ts'
import type { Finding } from '../../../../../agent/findings/finding.ts'
import { finding } from '../../../../../agent/findings/finding.ts'
import { shownTo } from '../../../../../agent/findings/readers.ts'
import type { CatalogInstance } from '../../../../../discovery/catalog/types.ts'
import type { BackupPolicy, BackupTarget } from '../../../../../providers/projects/model/backups/policy.ts'
import type { Project } from '../../../../../providers/projects/model/project.ts'
import type { CopyReport, MoveReport } from '../../../../../providers/projects/model/report.ts'
import type { DataItem } from '../../../../../providers/projects/model/version.ts'
import type { Node, SchedulerView } from '../../../../../providers/projects/schedule/cluster.ts'
import {
  markRemoved,
  promoteVersion,
  stopProject,
} from '../../../../../providers/projects/schedule/commands.ts'
import {
  applyDeploy,
  type DeploySpec,
  rollBackProject,
} from '../../../../../providers/projects/schedule/deploy.ts'
import { beginMove } from '../../../../../providers/projects/schedule/move-command.ts'
import { summaryOf } from '../../../../../providers/projects/schedule/summary.ts'
import {
  NEW_QUEUE,
  type QueueState,
  withRunBegun,
  withRunEnded,
} from '../../../../../providers/schedules/queue.ts'
import { systemClock } from '../../../../../runtime/clock.ts'
import { reconcile } from '../../../../providers/projects/schedule/reconcile.ts'
import { closedServer, rules } from '../../../security/access/fixtures.ts'

const MINUTE = 60_000
const DAY = 1440 * MINUTE
const VOLUME: DataItem = { key: 'volume:db', scope: 'local', services: ['web'] }
const LOST = { status: 'lost', isAlive: false } as const
/** What hosts say. It stands for all that only readers of projects may see. */
const WORDS = 'sesame'
const copies = (count: number) => ({ placement: { copies: { min: count, max: count } } })

/** The project `shop` under the real scheduler, on three hosts that answer as `stateOf` says. */
class World {
  project: Project | null = null
  nowMs = 1e12
  nodes: Node[] = ['n1', 'n2', 'n3'].map((name) => ({
    ...{ name, status: 'up', isAlive: true, platform: 'linux/amd64' },
    ...{ priority: 100, meta: {}, isCordoned: false },
  }))
  secret = 'a'
  readonly unreadable = new Set<string>()
  moveState: MoveReport['state'] = 'equal'
  stateOf: (node: string, version: number | null) => CopyReport['state'] = () => 'ready'
  /** The codes of all findings at any step so far. */
  readonly ever = new Set<string>()
  readonly #reports = new Map<string, CopyReport>()

  get cluster(): SchedulerView {
    const { project, nowMs, nodes } = this
    const move = project?.move
    return {
      ...{ nowMs, nodes, isSettled: true, projects: project === null ? [] : [project], cpu: new Map() },
      secrets: new Map([['key', { revision: this.secret, at: '', by: '' }]]),
      canRead: (name) => !this.unreadable.has(name),
      reportsOf: () => this.#reports,
      moveOf: () =>
        move
          ? {
              id: move.id,
              state: move.step === 'copying' ? this.moveState : 'checked',
              text: WORDS,
              bytes: 0,
              places: {},
            }
          : null,
      holderOf: () => null,
      lasted: () => 0,
    }
  }

  get findings(): readonly Finding[] {
    return this.project === null ? [] : examineProject(this.project, this.cluster)
  }

  get state(): string {
    return this.project === null ? 'gone' : summaryOf(this.project, this.cluster).state
  }

  deploy(bundle: string, more: Partial<DeploySpec> = {}, data: readonly DataItem[] = []): this {
    const services = [
      { name: 'web', image: 'x', stopsFirst: null, isRouted: true, isJob: false, ports: [], mounts: [] },
    ]
    const content = {
      bundle,
      shape: { services, data, secrets: ['key'] },
      images: {},
      secrets: { key: this.secret },
    }
    this.project = applyDeploy(this.project, { name: 'shop', by: 'ada', content, ...more }, this.cluster)
    return this.settle()
  }

  do(command: (project: Project, cluster: SchedulerView) => Project): this {
    this.project = command(this.project as Project, this.cluster)
    return this.settle()
  }

  set(name: string, change: Partial<Node>): this {
    this.nodes = this.nodes.map((node) => (node.name === name ? { ...node, ...change } : node))
    return this.settle()
  }

  wait(ms: number): this {
    this.nowMs += ms
    return this.settle()
  }

  /** Runs the last command in the remedy of the only finding. */
  remedy(): this {
    const line =
      [...(this.findings[0]?.remedy ?? '').matchAll(/`sudo constellation (.*?)`/g)].at(-1)?.[1] ?? ''
    const [, to, from, empty] = /^projects move shop (\w+)(?: --from (\w+))?( --empty)?$/.exec(line) ?? []
    if (to !== undefined)
      return this.do((it, cluster) =>
        beginMove(it, { id: line, to, from, data: empty ? 'empty' : undefined }, cluster),
      )
    if (line === 'projects rollback shop')
      return this.do((it, cluster) => rollBackProject(it, { by: 'ada' }, cluster))
    if (line === 'projects remove shop')
      return this.do((it, cluster) => markRemoved(it, { withData: false }, cluster))
    if (!line.startsWith('forget ')) throw new Error(`no such command: ${line}`)
    this.nodes = this.nodes.filter(({ name }) => !line.endsWith(name))
    return this.settle()
  }

  settle(): this {
    const look = () => this.findings.map(({ code }) => this.ever.add(code))
    for (let round = 0; round < 12 && this.project !== null; round++) {
      look()
      this.project = reconcile(this.project, this.cluster)
      look()
      for (const { node, generation, version, prepare } of this.project?.assignments ?? []) {
        if (this.nodes.find(({ name }) => name === node)?.status !== 'up') continue
        const state = this.stateOf(node, version)
        this.#reports.set(node, {
          ...{ project: 'shop', node, generation, state, text: WORDS },
          ...{
            running: version,
            prepared: state === 'sick' ? prepare : [],
            data: [],
            places: {},
            downMs: null,
          },
        })
      }
    }
    return this
  }
}

t.test('nothing that a user asks for raises a finding, at any step', async (t) => {
  const site = new World().deploy('1', copies(2)).deploy('2')
  t.equal(site.deploy('3', { strategy: { kind: 'canary', percent: 10 } }).wait(DAY / 2).state, 'waiting')
  site.do(promoteVersion).deploy('4', { strategy: { kind: 'keep-old' } })
  site.do((it, cluster) => rollBackProject(it, { by: 'ada' }, cluster)).set('n1', { isCordoned: true })
  t.equal(site.state, 'running')
  t.equal(site.do((it, cluster) => markRemoved(it, { withData: true }, cluster)).state, 'gone')
  const db = new World()
    .deploy('1', {}, [VOLUME])
    .do((it, cluster) => beginMove(it, { id: 'm', to: 'n2' }, cluster))
  t.match(db.project?.homes, [{ node: 'n2' }])
  db.set('n2', { status: 'away', isAlive: false }).set('n2', { status: 'up', isAlive: true })
  t.equal(db.do(stopProject).state, 'stopped')
  db.set('n2', LOST).wait(DAY)
  t.strictSame([...site.ever, ...db.ever], [])
})

t.test('the host of the data is away', async (t) => {
  const world = new World().deploy('1', {}, [VOLUME]).set('n2', { isCordoned: true }).set('n1', LOST)
  const seen = 'the project "shop" is down: n1 is away; it has its data, so nothing starts elsewhere'
  t.match(world.findings, [
    {
      code: 'project-host-away',
      severity: 'fail',
      node: null,
      seen,
      remedy: /and you have made backups, .*move shop n3 --empty/,
    },
  ])
  t.strictSame([world.remedy().state, world.findings], ['running', []])
})

t.test('one of the named hosts is away', async (t) => {
  const on = { kind: 'nodes', nodes: ['n1', 'n2'] } as const
  const world = new World().deploy('1', { placement: { on, copies: { min: 2, max: 2 } } }).set('n2', LOST)
  t.match(world.findings, [
    { severity: 'warn', seen: /has 1 of 2 copies/, remedy: /move shop n3 --from n2`/ },
  ])
  t.strictSame([world.remedy().state, world.findings], ['running', []])
  const once = new World()
    .deploy('1', { placement: { on: { kind: 'nodes', nodes: ['n1'] }, isOnce: true } })
    .set('n1', LOST)
  t.strictSame([once.remedy().state, once.findings], ['running', []])
})

t.test('copies that no host takes, and why', async (t) => {
  const world = new World().deploy('1', copies(2)).set('n1', LOST)
  t.strictSame([...world.ever], [], 'a copy that is replaced is none')
  world.set('n1', { status: 'up', isAlive: true, isCordoned: true }).set('n2', LOST)
  const seen = /"shop" has 1 of 2 copies, and no host can take another \(n2 is away and n1 is cordoned\)/
  t.match(shownTo({ findings: world.findings, hidden: [] }, () => false).findings, [
    { code: 'project-copies-missing', severity: 'warn', seen },
  ])
  t.match(world.set('n3', LOST).findings, [{ severity: 'fail', seen: /is down/ }])
  t.strictSame(world.set('n1', { isCordoned: false }).set('n2', { status: 'up', isAlive: true }).findings, [])
})

t.test('sick copies and spares', async (t) => {
  const world = new World().deploy('1', copies(2))
  world.stateOf = (node) => (({ n1: 'sick', n3: 'failed' }) as const)[node as 'n1'] ?? 'ready'
  t.match(world.settle().findings, [
    {
      severity: 'warn',
      node: 'n1',
      summary: /not healthy on n1/,
      detail: WORDS,
      remedy: /projects logs shop/,
    },
    { severity: 'warn', node: 'n3', summary: /spare host/ },
  ])
  world.stateOf = (_node, version) => (version === null ? 'ready' : 'sick')
  t.match(world.settle().findings, [{ severity: 'fail' }, { severity: 'fail' }])
})

t.test('missing data', async (t) => {
  const world = new World().deploy('1', {}, [VOLUME])
  world.stateOf = () => (world.project?.homes[0]?.acceptedAt ? 'ready' : 'no-data')
  t.match(world.settle().findings, [
    { code: 'project-no-data', severity: 'fail', remedy: /move shop n1 --empty/ },
  ])
  t.strictSame([world.remedy().state, world.findings], ['running', []])
})

t.test('a version that failed', async (t) => {
  const world = new World().deploy('1')
  world.stateOf = (_node, version) => (version !== null && version % 2 === 0 ? 'failed' : 'ready')
  const summary = 'version 2 of the project "shop" failed, and it is back at version 1'
  t.match(world.deploy('2').findings, [{ severity: 'warn', summary, detail: /n1: sesame/ }])
  t.strictSame([...world.ever], ['project-version-failed'])
  t.strictSame(world.deploy('1').findings, [], 'until the files that run are deployed again')
  t.strictSame(world.deploy('3').findings, [], 'until the next')
  t.strictSame(world.deploy('4').wait(2 * DAY).findings, [], 'or for a day')
  world.deploy('5').secret = 'b'
  t.match(world.settle().wait(2 * DAY).findings, [{ summary: /version 6 .* old value of a secret/ }])
  const first = new World()
  first.stateOf = (_node, version) => (version === null ? 'ready' : 'failed')
  t.match(first.deploy('1').wait(2 * DAY).findings, [{ severity: 'fail', summary: /no version runs/ }])
  t.equal(first.remedy().state, 'gone')
})

t.test('what does not end', async (t) => {
  const site = new World()
    .deploy('1')
    .deploy('2', { strategy: { kind: 'keep-old' } })
    .wait(DAY)
  t.match(site.findings, [{ code: 'project-unpromoted', seen: /version 2 .* waiting for 24 h/ }])
  t.strictSame(site.remedy().findings, [])
  site.stateOf = () => 'working'
  t.strictSame(site.deploy('3').wait(10 * MINUTE).findings, [])
  t.match(site.wait(10 * MINUTE).findings, [
    { code: 'project-stuck', summary: /version 3 .* preparing for 20 min/ },
  ])
  t.strictSame(site.remedy().findings, [])
  const db = new World().deploy('1', {}, [VOLUME])
  db.moveState = 'copying'
  t.strictSame(
    db.do((it, cluster) => beginMove(it, { id: 'm', to: 'n2' }, cluster)).wait(DAY).findings,
    [],
    'data that flow',
  )
  db.moveState = 'checked'
  t.match(db.findings, [{ summary: /move of the project "shop" to n2 has been copying/ }])
  t.strictSame([db.remedy().state, db.findings], ['running', []])
  db.set('n1', LOST).do((it, cluster) => markRemoved(it, { withData: false }, cluster))
  t.match(db.findings, [{ seen: /removal .* waits: n1 is away/ }])
  t.equal(db.remedy().state, 'gone')
})

t.test('a container that its host is just starting or stopping is no failing service', async (t) => {
  const world = new World().deploy('1', copies(2))
  const on = (name: string, project = 'shop') =>
    ({
      node: { record: { name } },
      service: { labels: { 'constellation.project': project } },
    }) as unknown as CatalogInstance
  const failing = finding('check-failing', { node: 'n1', service: 'web', seen: '' })
  const is = (found: Finding, ...instances: CatalogInstance[]) =>
    isExpected(
      found,
      () => instances,
      () => world.cluster,
    )
  t.equal(is(failing, on('n1')), false, 'the copy was ready')
  world.stateOf = (node, version) => (node === 'n1' && version === 2 ? 'working' : 'ready')
  world.deploy('2')
  t.equal(is(failing, on('n1'), on('n2')), true)
  t.equal(is({ ...failing, node: 'n2' }, on('n1'), on('n2')), false, 'another host')
  t.equal(is(failing, on('n1'), on('n1', 'unknown')), false, 'another container')
  t.equal(is({ ...failing, code: 'port-not-published' }, on('n1')), false, 'a mistake that lasts')
  t.equal(is({ ...failing, code: 'no-server', node: null }), false, 'no instance')
})

t.test('containers of a project without a record', async (t) => {
  const of = (name: string, state = 'running') => ({ state, labels: { 'constellation.project': name } })
  const containers = [
    of('old'),
    of('old'),
    of('shop'),
    of('ended', 'exited'),
    of('a;b'),
    { state: 'running', labels: {} },
  ]
  t.match(
    unknownProjects('n1', containers, (name) => name === 'shop'),
    [
      { id: 'project-unknown:n1:old', seen: /^n1 runs containers/, remedy: /`docker compose -p old down`/ },
      { id: 'project-unknown:n1:ended', seen: /^n1 has only stopped containers/ },
      { remedy: /`docker compose -p NAME down`/ },
    ],
  )
})

t.test('only a reader of projects gets what a host reports', async (t) => {
  const world = new World().deploy('1')
  world.stateOf = () => 'sick'
  const { findings } = world.settle()
  const diagnosis = { findings, hidden: findings.map((each) => ({ ...each, cause: 'other' })) }
  const { grant } = await closedServer(t, {
    findings: { examine: async () => ({ node: 'n1', checks: [], ...diagnosis }), subscribe: () => () => {} },
  })
  const read = async (more: string) =>
    (await (await grant(rules(`operator read, node * read, service * read${more}`)))('GET /api/v1/findings'))
      .body
  t.match(await read(', project read'), /not healthy on n1: sesame/)
  t.match(await read(''), /not healthy on n1/)
  t.notMatch(await read(''), /sesame/)
})

t.test('notifications tell of a host that is away, and quote no report', async (t) => {
  const away = new World().deploy('1', {}, [VOLUME]).set('n1', LOST)
  const sick = new World().deploy('1', {}, [VOLUME])
  sick.stateOf = () => 'sick'
  const findings = [...away.findings, ...sick.settle().findings]
  const source = alertSource(
    {
      findings: {
        subscribe: (listener) => {
          listener({ findings, hidden: [] })
          return () => {}
        },
      },
      catalog: { node: () => undefined, instances: () => [] },
      membership: { members: () => [] },
    },
    null,
  )
  source.watch(() => {})
  const { causes = [], standing } = source.situation() ?? {}
  t.match(causes, [{ remedy: /move shop n2 --existing/ }, { seen: /not healthy on n1$/ }])
  t.equal(causes[0] && standing?.(causes[0]), 'watched')
})

t.test('metrics count copies and rollouts, and name projects only without access control', async (t) => {
  const world = new World().deploy('1', copies(2))
  const [metrics, values] = [new Registry(), new Map<string, Project>()]
  const listeners: (() => void)[] = []
  let isAccessOff = true
  const host = { metrics, clock: { ...systemClock, wall: () => world.nowMs }, isAccessOff: () => isAccessOff }
  const onChange = (listener: () => void) => {
    listeners.push(listener)
    return () => {}
  }
  setUpMetrics(host, { projects: { values }, onChange }, () => world.cluster)
  world.stateOf = (node, version) => (version === 2 || (node === 'n2' && version !== null) ? 'sick' : 'ready')
  values.set('shop', world.wait(1).deploy('2').project as Project)
  for (const listener of [...listeners, ...listeners]) listener()
  const lines = async () =>
    (await metrics.metrics()).split('\n').filter((line) => /^[^#].* [1-9]$/.test(line))
  t.strictSame(await lines(), [
    'constellation_projects{state="degraded"} 1',
    'constellation_project_copies_wanted{project="shop"} 2',
    'constellation_project_copies_ready{project="shop"} 1',
    'constellation_project_rollouts_total{result="failed"} 1',
  ])
  isAccessOff = false
  t.notMatch((await lines()).join(), /shop/)
})

t.test(
  'a project whose files or secrets are gone is one finding, until its remedy is followed',
  async (t) => {
    const world = new World().deploy('a')
    world.unreadable.add('project-bundle/a')
    const found = { id: 'project-files-missing::shop', severity: 'fail' }
    t.match(world.findings, [{ ...found, seen: /runs, but cannot start again: the files of version 1/ }])
    world.stateOf = (_, version) => (version === 1 ? 'working' : 'ready')
    t.match(world.settle().findings, [{ ...found, seen: /"shop" cannot start/ }])
    world.stateOf = () => 'ready'
    t.same(world.deploy('b').findings, [])
    world.unreadable.add('project-secret/a')
    t.match(world.findings, [{ ...found, seen: /secrets set key`/ }])
    t.match(world.do(stopProject).findings, [{ ...found, severity: 'warn' }])
  },
)

function policyOf(target: Partial<BackupTarget> = {}, name = 'shop'): BackupPolicy {
  const access = { address: 'sftp:ann@n9:/b', secret: null, hostKey: null, password: 'p' }
  const targets = [
    { ...access, id: 't', everyMs: DAY, verifyEveryMs: null, keep: {}, sinceMs: 1e12, ...target },
  ]
  return { name, targets, password: 'p', anchorMs: 1e12, dumps: [], excludes: [] }
}
const begun = (kind: string, startedMs: number, queue = NEW_QUEUE) =>
  withRunBegun(queue, { id: 'r', node: 'n1', tasks: [`${kind}/t/`], startedMs, text: WORDS })
const ran = (kind: string, isOk: boolean, queue = NEW_QUEUE) =>
  withRunEnded(begun(kind, 1e12, queue), () => ({ isOk, text: WORDS }), 1e12)

t.test('failed, overdue and unverified backups, and those beside their data', async (t) => {
  const world = new World().deploy('a', {}, [VOLUME])
  const found = (queue: QueueState, policy = policyOf()) =>
    examineBackups(policy, { queues: { values: new Map([[`backup/${policy.name}`, queue]]) } }, world.cluster)
  const [good, home = ''] = [ran('backup', true), world.project?.homes[0]?.node]
  t.same([found(NEW_QUEUE), found(good)], [[], []])
  const failed = found(ran('backup', false, good))
  t.match(failed, [
    { code: 'project-backup-failed', node: null, detail: `sftp:ann@n9:/b: ${WORDS}`, remedy: /backup shop`/ },
  ])
  t.notMatch(JSON.stringify(shownTo({ findings: failed, hidden: [] }, () => false)), /sesame|n9/)
  const cut = withRunEnded(
    begun('backup', 1e12),
    () => ({ isOk: false, isInterrupted: true, text: WORDS }),
    1e12,
  )
  t.match(JSON.stringify(found(begun('backup', 1e12, cut))), /the next attempt is under way.* ago: sftp/)
  t.match(found(ran('verify', false, good)), [{ code: 'project-backup-unverified' }])
  t.match(found(ran('backup', false), policyOf({}, '_cluster')), [{ code: 'cluster-backup-failed' }])
  t.same(found(ran('backup', false), policyOf({}, 'removed')), [])
  t.match(found(good, policyOf({ address: `${home}:/mnt` })), [
    { code: 'project-backup-same-host', fixes: [{ template: { 2: 'backup', 5: 'TARGET' } }] },
  ])
  world.project = { ...world.project, declared: { bundle: 'a', where: 'compose.yaml:9' } }
  t.match(found(good, policyOf({ address: home })), [
    { remedy: /`backup:` in the file/, fixes: [{ template: { 1: 'deploy', 2: 'FOLDER' } }] },
  ])
  world.nowMs += DAY + 60 * MINUTE
  t.same(found(good), [], 'a backup may wait for its turn')
  world.nowMs += 120 * MINUTE
  t.same(found(begun('backup', world.nowMs, good)), [], 'it is catching up')
  t.match(found(begun('backup', world.nowMs - DAY, good)), [{ code: 'project-backup-overdue' }], 'it hangs')
  t.same(found(good, policyOf({ everyMs: null })), [])
  world.nodes = world.nodes.map((node) => (node.name === home ? { ...node, ...LOST } : node))
  t.match(found(good), [{ code: 'project-backup-overdue', summary: `it cannot run now: ${home}` }])

  const metrics = new Registry()
  const store = {
    backups: { values: new Map([['shop', policyOf()]]) },
    queues: { values: new Map([['backup/shop', good]]) },
  }
  setUpBackupMetrics({ metrics, isAccessOff: () => true }, store, () => world.cluster)
  t.same((await metrics.metrics()).match(/(?<=^constellation_project_).*/gm), [
    'backup_last_success_timestamp_seconds{project="shop"} 1000000000',
    `backup_overdue_seconds{project="shop"} ${(world.nowMs - 1e12 - DAY) / 1000}`,
  ])
})

t.test(
  'data without scheduled backups get a hint, and a verification gets neither hints nor findings',
  async (t) => {
    const world = new World().deploy('a', {}, [VOLUME])
    const hints = (policy?: BackupPolicy) =>
      hintAtBackups(world.cluster.projects, new Map(policy && [['shop', policy]]))
    t.match(hints(), [{ status: 'hint', message: /^"shop": .*--to TARGET/ }])
    t.match(hints(policyOf({ everyMs: null })), [{ message: /--every 1d/ }])
    t.same(hints(policyOf()), [])
    t.same(hintAtBackups(new World().deploy('a').cluster.projects, new Map()), [])
    world.nodes = world.nodes.map((node) => ({ ...node, ...LOST }))
    t.match(world.findings, [{ remedy: /projects restore shop`.*--empty/ }])
    Object.assign(world.project?.versions[0]?.shape ?? {}, { isolation: 'verification' })
    t.same([world.findings, hints()], [[], []])
  },
)
