import { setTimeout as sleep } from 'node:timers/promises'
import type { Logger } from 'pino'
import { Registry } from 'prom-client'
import { dropFileServices } from '../providers/service-files/forget.ts'
import type { ServiceFiles } from '../providers/service-files/service-files.ts'
import { systemClock } from '../runtime/clock.ts'
import { coarseTimers } from '../runtime/coarse-timers.ts'
import { onFirstUse } from '../runtime/on-first-use.ts'
import { OutlivedHosts } from './cluster/external/outlived-hosts.ts'
import { OwnIds } from './cluster/external/own-ids.ts'
import { LeaseYield } from './cluster/lease-eligibility/lease-yield.ts'
import type { AddressFollower } from './cluster/own-address/follower.ts'
import { dropBackupOnceLeading } from './cluster/recovery/recovery-backup.ts'
import { SessionInvalidation } from './cluster/session-invalidation/session-invalidation.ts'
import { type AppliedSettings, NodeSettings } from './cluster/settings/node-settings.ts'
import { readSeen, type SeenRecord } from './cluster/settings/record.ts'
import { RecordFollower } from './cluster/settings/record-follower.ts'
import type { Config } from './config/types.ts'
import type { Feature } from './contract/feature.ts'
import { tablesOf } from './contract/tables.ts'
import type { FeatureViews } from './contract/views.ts'
import { FEATURES } from './features/all.ts'
import type { AgentReadiness } from './findings/readiness.ts'
import { LEADER_WAIT_MS } from './http/base/leader-call.ts'
import { prepareDataDir } from './process/data-dir.ts'
import { openFilesMax, shareDescriptors } from './process/descriptors.ts'
import type { HttpListeners } from './process/listeners.ts'
import { Parts } from './process/parts.ts'
import { projectHostLoop } from './security/access/project-hosts.ts'
import { collectClusterMetrics } from './telemetry/cluster-metrics.ts'
import { setLevel } from './telemetry/log.ts'
import type { LogFeed } from './telemetry/log-feed.ts'
import { collectRuntimeMetrics } from './telemetry/runtime-metrics.ts'
import { followAccess } from './wiring/access.ts'
import { scheduleFindings } from './wiring/backups.ts'
import { composeConsensus } from './wiring/consensus.ts'
import { showCordons } from './wiring/cordons.ts'
import { type Core, composeCore } from './wiring/core.ts'
import { composeFacts } from './wiring/facts.ts'
import { type Features, setUpFeatures } from './wiring/features.ts'
import { composeHttp } from './wiring/http.ts'
import { openJoinServer } from './wiring/join-server.ts'
import { pairHooks, pairSource } from './wiring/pair.ts'
import { startTracing } from './wiring/tracing.ts'

const serviceFilesModule = onFirstUse<typeof import('../providers/service-files/service-files.ts')>(
  import.meta,
  '../providers/service-files/service-files.ts',
)
const definitionModule = onFirstUse<typeof import('./service-files/definition.ts')>(
  import.meta,
  './service-files/definition.ts',
)
const scheduleModule = onFirstUse<typeof import('./cluster/snapshot/schedule.ts')>(
  import.meta,
  './cluster/snapshot/schedule.ts',
)

const BEAT_MS = 1000
/** Longest time for an orderly stop. */
const STOP_MS_MAX = 9000

/** What the agent needs from the process that runs it. */
interface AgentCollaborators {
  readonly log: Logger
  /** The lines of `log`, for clients that follow it over HTTP. */
  readonly logFeed?: LogFeed
  /** What is known of the host's address. The process starts a new agent when it moves. */
  readonly address?: AddressFollower
  /** Called when storage has failed or an invariant is broken. The process must end. */
  readonly onFatal: (error: Error) => void
  /** Called when a client asks over HTTP that the agent leaves. */
  readonly onLeave: () => void
  /** Called when a client asks over HTTP for a reload. */
  readonly onReload: () => Promise<AppliedSettings>
  /** Those that the configuration was loaded with. Default: all. */
  readonly features?: readonly Feature[]
}

/**
 * The composition root. It builds the facts (mesh, membership, catalog, health checks), the replicated state (consensus and
 * leases), the rest of the core, the features, and last the HTTP interface over them all. Building starts nothing.
 *
 * Then it starts the store, the facts, HTTP and DNS, consensus, the features, and last the leases. To stop, it gives its leases
 * back, hands leadership over and leaves the cluster. Only then do the parts stop, the last started first.
 */
export class Agent {
  /** The configuration at the start. `#settings` has the one in force. */
  readonly #config: Config
  readonly #seen: SeenRecord
  readonly #settings: NodeSettings
  readonly #log: Logger
  readonly #collaborators: AgentCollaborators
  readonly #loggers: Logger[] = []
  readonly #parts: Parts
  readonly #views: FeatureViews = {}
  readonly #metrics = new Registry()
  /** Resolves when the others have been told that this node leaves. HTTP still answers then. */
  readonly #left = Promise.withResolvers<void>()
  #core: Core | null = null
  #featureParts: Features['parts'] = []
  #files: ServiceFiles | null = null
  #leaseYield: LeaseYield | null = null
  #stopping: Promise<void> | null = null

  constructor(config: Config, collaborators: AgentCollaborators) {
    this.#collaborators = collaborators
    this.#log = collaborators.log
    this.#seen = readSeen(config.dataDir, (line) => this.#log.warn(line))
    this.#settings = new NodeSettings(config, this.#seen.settings, collaborators)
    this.#settings.onChange((running) => this.#apply(running))
    this.#config = this.#settings.running
    this.#parts = new Parts({ log: this.#log })
    this.#metrics.setDefaultLabels({ node: config.node.name })
  }

  get readiness(): AgentReadiness | null {
    return this.#core?.readiness ?? null
  }

  /** Call it before `stop` at a signal. If systemd stops the agent for good, it hands armed projects over first. Never rejects. */
  async handOverAtStop(askForTime: (timeoutMs: number) => Promise<void>): Promise<void> {
    await this.#parts.attempt('the hand-over', () => this.#views.handOverAtStop?.(askForTime))
  }

  /** One line about this node, for systemd. */
  statusLine(): string {
    const status = this.#core?.client.status()
    const members = this.#core?.membership.members() ?? []
    const alive = members.filter((member) => member.status === 'alive').length
    return `${status?.role ?? 'starting'} in term ${status?.term ?? 0}, ${alive} nodes alive`
  }

  /** @throws ListenError, MeshError, ConsensusError and others, each with a sentence for the operator */
  async start(): Promise<void> {
    const config = this.#config
    const { onFatal, onLeave, onReload, logFeed, features: all = FEATURES } = this.#collaborators
    const metrics = this.#metrics
    const descriptors = shareDescriptors(openFilesMax(this.#log), config.mesh)
    await prepareDataDir(config.dataDir)
    collectRuntimeMetrics(metrics)
    const facts = await composeFacts({
      ...{ config, metrics, descriptors },
      settings: this.#settings,
      address: this.#collaborators.address ?? null,
      log: this.#log,
      logger: (part) => this.#logger(part),
      codes: tablesOf(all).codes,
      views: this.#views,
      files: () => this.#files?.report() ?? null,
    })
    facts.ring.onChange(() => {
      facts.mesh.setKeys(facts.ring.keys())
      this.#announce()
    })
    const pair = pairHooks(() => core)
    const core: Core = composeCore(composeConsensus(facts, onFatal, pair))
    core.findings.add(pairSource(core))
    this.#core = core
    const tracing = await startTracing(core)
    this.#parts.add('tracing', () => tracing?.stop())
    const features = await setUpFeatures(all, core)
    this.#featureParts = features.parts
    const http = composeHttp(core, {
      features,
      ...(logFeed && { logFeed }),
      traceRequests: tracing?.traceRequests,
      reload: onReload,
      leave: () => {
        core.readiness.isLeaving = true
        onLeave()
        return this.#left.promise
      },
    })
    collectClusterMetrics(metrics, {
      client: core.client,
      catalog: facts.catalog.store,
      mayNameServices: () => core.access.status === 'off',
    })
    followAccess(core)
    await this.#launch(core, http)
    const { self, mesh } = facts
    this.#log.info(
      { http: self.http, mesh: mesh.advertise, id: mesh.id, dataDir: config.dataDir },
      `agent ${config.node.name} is up`,
    )
  }

  /** Applies the settings that can change while the agent runs. Resolves when the service files have been read. */
  async reload(own: Config): Promise<AppliedSettings> {
    const applied = this.#settings.reload(own)
    await this.#files?.reload()
    return applied
  }

  #apply(next: Config): void {
    // A child logger does not take over the level of its parent.
    for (const logger of [this.#log, ...this.#loggers]) setLevel(logger, next.log.level)
    this.#core?.self.configure(this.#settings.effective.config)
    this.#core?.dns.configure(next.dns)
    this.#core?.https.configure(next)
    this.#core?.requestLimits.configure(next.limits)
    this.#core?.hosts.configure(next.http)
    this.#announce()
  }

  /**
   * Leaves in order: gives the leases back, hands leadership over, tells the others, then closes everything. After nine
   * seconds it gives up; the end of the process closes the rest.
   */
  stop(): Promise<void> {
    this.#stopping ??= this.#stop()
    return this.#stopping
  }

  async #launch(core: Core, http: HttpListeners): Promise<void> {
    const { consensus, client } = core
    const parts = this.#parts
    // The store comes first: it fails if another process uses the same data, and nobody must hear of this node before that.
    parts.add('the store', () => consensus.stop())
    await consensus.open()
    await parts.start('revoked hosts', core.revoked)
    await parts.start('the level of the cluster', core.levels)
    await parts.start('mesh', core.mesh)
    await parts.start('membership', core.membership)
    // Before the node names its cluster in gossip: from then on others believe what it says about access control.
    await parts.start('access control', core.access)
    parts.add(
      'announcements',
      client.onStatus(() => this.#announce()),
    )
    parts.add(
      'announcements of the level',
      core.levels.onChange(() => this.#announce()),
    )
    this.#announce()
    await parts.start(
      'settings',
      new RecordFollower(this.#seen, { client, settings: this.#settings, log: this.#log }),
    )
    await parts.start('names of peers', core.peerNames)
    const { https, auditLog } = core
    await parts.start('https', https)
    await core.secrets.open()
    await parts.start('keyring', core.keyring)
    // Before the catalog, so that the first record of this run has the facts.
    await parts.start('facts about this node', core.monitor)
    await parts.start('catalog', core.catalog)
    await parts.start('health', core.health)
    await this.#startFeatures({ early: true })
    await this.#startServiceFiles(core)
    await parts.start('events', core.events)
    await parts.start('the timeline', core.journal)
    await parts.start('cluster events', core.eventSource)
    parts.add('the audit log', () => auditLog.close())
    const closeHttp = () => http.close()
    parts.add('http', closeHttp)
    core.self.http = await http.open()
    this.#announce()
    await parts.start('dns', core.dns)
    parts.add('the join server', openJoinServer(core.config, { ...core, log: this.#logger('joining') }))
    await parts.start('consensus', consensus)
    // Writes under way need consensus to end. A client that is slow to send or read must not keep it from stopping.
    parts.add('requests', () => Promise.race([closeHttp(), sleep(LEADER_WAIT_MS, undefined, { ref: false })]))
    if (https.authority !== null) await parts.start('the certificate authority', https.authority)
    await parts.start('the secrets', core.secrets)
    const projectHost = projectHostLoop({ consensus: client, access: core.access, log: this.#log })
    projectHost.start()
    parts.add('the record of this host', () => projectHost.stop())
    await this.#startOnReplicatedState(core)
  }

  /** Starts what needs consensus to run. */
  async #startOnReplicatedState(core: Core): Promise<void> {
    const parts = this.#parts
    const { client } = core
    const { store } = core.catalog
    parts.add('cordons', await showCordons(core))
    await parts.start('external nodes', core.externalNodes)
    const outlived = { client, catalog: store, now: systemClock.now, log: this.#logger('catalog') }
    await parts.start('hosts whose agent left', new OutlivedHosts(outlived))
    await parts.start('ids of this agent', new OwnIds({ ...outlived, local: core.catalog.local }))
    await dropBackupOnceLeading(this.#config.dataDir, { client, log: this.#log })
    // Before the leases, so that the others know how fit this node is when it asks for one.
    await this.#startFeatures({ early: false })
    await parts.start('leases', core.leases)
    const invalidation = new SessionInvalidation(
      {},
      {
        client,
        catalog: store,
        now: systemClock.now,
        log: this.#logger('sessions'),
        metrics: this.#metrics,
      },
    )
    await parts.start('session checks', invalidation)
    await this.#startSnapshots(core)
    this.#watchReadiness(core)
  }

  async #startFeatures({ early }: { readonly early: boolean }): Promise<void> {
    for (const { name, part, startsEarly = false } of this.#featureParts)
      if (startsEarly === early) await this.#parts.start(name, part)
  }

  #watchReadiness(core: Core): void {
    const parts = this.#parts
    const yielding = this.#featureParts.flatMap(({ part, yields }) => (yields ? [part] : []))
    const catchingUp = new AbortController()
    parts.add('catching up', () => catchingUp.abort())
    void core.readiness.catchUp(catchingUp.signal)
    const leaseYield = new LeaseYield([core.leases, ...yielding], {
      log: this.#log,
      now: systemClock.now,
    })
    this.#leaseYield = leaseYield
    const beat = (): void => {
      timer = coarseTimers.after(BEAT_MS, beat)
      core.foreign.check()
      // Two clusters would have two holders of each lease, so the smaller side gives its leases up.
      leaseYield.check(core.foreign.reason !== null)
      core.readiness.beat()
    }
    let timer = coarseTimers.after(BEAT_MS, beat)
    parts.add('beat', () => timer.cancel())
  }

  async #startServiceFiles({ catalog, health }: Core): Promise<void> {
    const { providers } = this.#config
    const registry = { local: catalog.local, health }
    if (providers.files === null) return dropFileServices(registry)
    const files = new (serviceFilesModule().ServiceFiles)(providers.files, {
      registry,
      parse: (definition, source) =>
        definitionModule().parseFileService(definition, source, this.#settings.running.checks),
      log: this.#logger('files'),
      metrics: this.#metrics,
    })
    this.#files = files
    await this.#parts.start('service files', files)
  }

  async #startSnapshots({ backups, findings, foreign, backupMetrics: metrics }: Core): Promise<void> {
    const { snapshots, node } = this.#config
    if (snapshots === null) return
    const schedule = new (scheduleModule().ClusterSnapshotSchedule)(
      { node: node.name, ...snapshots },
      {
        backups,
        isStray: () => foreign.reason !== null,
        log: this.#logger('snapshots'),
        metrics,
        clock: systemClock,
      },
    )
    findings.add(scheduleFindings(node.name, schedule))
    await this.#parts.start('scheduled snapshots', schedule)
  }

  /** Tells the others what has changed about this node. */
  #announce(): void {
    if (this.#core === null) return
    const { self, consensus, levels, membership, client } = this.#core
    self.clusterLevel = levels.level
    self.era = consensus.provenEra
    self.announce(membership, client.status())
  }

  #logger(part: string): Logger {
    const logger = this.#log.child({ part })
    this.#loggers.push(logger)
    return logger
  }

  async #stop(): Promise<void> {
    this.#core?.readiness.stopping()
    const cut = new AbortController()
    const late = sleep(STOP_MS_MAX, 'late' as const, { signal: cut.signal, ref: false }).catch(() => null)
    const result = await Promise.race([this.#stopInOrder(), late])
    cut.abort()
    if (result === 'late') this.#log.warn('stopping took too long and was cut short')
  }

  async #stopInOrder(): Promise<void> {
    const parts = this.#parts
    await this.#leaseYield?.stop()
    await Promise.all([
      parts.attempt('giving the leases back', () => this.#core?.leases.stop()),
      ...this.#featureParts
        .filter(({ handsOver }) => handsOver)
        .map(({ name, part }) => parts.attempt(`handing ${name} over`, () => part.stop())),
    ])
    await parts.attempt('handing leadership over', () => this.#core?.consensus.handOver())
    await parts.attempt('leaving the cluster', () => this.#core?.membership.leave())
    this.#left.resolve()
    await parts.stop()
  }
}
