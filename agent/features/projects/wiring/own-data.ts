import { lstat } from 'node:fs/promises'
import { join } from 'node:path'
import type { Member } from '../../../../discovery/membership/types.ts'
import type { DockerEngine } from '../../../../providers/docker/engine/docker-engine.ts'
import type { DataHost, PoolHost } from '../../../../providers/projects/data/host/data-host.ts'
import { TrashAges } from '../../../../providers/projects/data/host/trash-ages.ts'
import { LocalData } from '../../../../providers/projects/data/local-data.ts'
import { DataMarks } from '../../../../providers/projects/data/marks/mark-files.ts'
import { Mover } from '../../../../providers/projects/data/move/mover.ts'
import { MoveSource } from '../../../../providers/projects/data/move/source.ts'
import { FolderLinks } from '../../../../providers/projects/data/names/folder-links.ts'
import type { RunnerData } from '../../../../providers/projects/data/runner-data.ts'
import type { Standbys } from '../../../../providers/projects/data/standby/standbys.ts'
import type { PoolStatus } from '../../../../providers/projects/data/standby/status.ts'
import { DataFolder } from '../../../../providers/projects/data/storage/data-folder.ts'
import { Storage } from '../../../../providers/projects/data/storage/storage.ts'
import { type SurveyQuestion, surveyHost } from '../../../../providers/projects/data/survey/host-survey.ts'
import type { HostSurvey } from '../../../../providers/projects/data/survey/survey.ts'
import { type Connect, PURPOSE } from '../../../../providers/projects/data/transfer/wire.ts'
import { hasPools } from '../../../../providers/projects/model/pooled.ts'
import type { LocalWritesState } from '../../../../providers/projects/model/standby.ts'
import type { ProjectStore } from '../../../../providers/projects/model/store.ts'
import type { Cluster } from '../../../../providers/projects/schedule/cluster.ts'
import type { WriteConfirmer } from '../../../../providers/reach/gate/types.ts'
import { Loop } from '../../../../runtime/loop.ts'
import { onFirstUse } from '../../../../runtime/on-first-use.ts'
import { runtimeDirectory } from '../../../../runtime/runtime-directory.ts'
import { SerialQueue } from '../../../../runtime/serial-queue.ts'
import { abortable } from '../../../../runtime/wait.ts'
import { LEVEL } from '../../../cluster/levels/table.ts'
import type { Host } from '../../../contract/host.ts'
import type { Finding } from '../../../findings/finding.ts'
import { ACCOUNT_REPORT, type AccountQuestion } from '../cluster/account-hosts.ts'
import { livingMember } from '../cluster/members.ts'
import { POOLS_REPORT, type PoolQuestion } from '../cluster/pool-hosts.ts'
import { findEarlyReaders, findSparedPools, findStandInWrites, findTakenNames } from '../findings/own-data.ts'
import { DEFAULT_DATA_DIR, type ProjectsOptions } from '../settings.ts'
import { runLoop, startOnDemand } from './on-demand.ts'

const STEP_MS = 3_600_000
const ownPoolsModule = onFirstUse<typeof import('./own-pools.ts')>(import.meta, './own-pools.ts')
const helpersModule = onFirstUse<typeof import('../../../../providers/projects/data/transfer/helpers.ts')>(
  import.meta,
  '../../../../providers/projects/data/transfer/helpers.ts',
)

const namesModule = onFirstUse<typeof import('../../../../providers/projects/data/host/name-helper.ts')>(
  import.meta,
  '../../../../providers/projects/data/host/name-helper.ts',
)

/** The name of the protocol that replicates btrfs snapshots to a standby. An incompatible change needs a new name. */
const ROUNDS_PURPOSE = 'project-pool/1'
const RETRY_MS = 60_000

export interface OwnProjectData {
  readonly local: RunnerData
  readonly host: DataHost
  readonly engine: DockerEngine
  readonly standbys: () => Standbys
  /** Returns the status of this host's btrfs pools by project. */
  ownPools(): ReadonlyMap<string, PoolStatus>
  /** Returns the `--confirm-writes` state, such as `confirming` or `stalled`, of each project whose primary host this is. */
  ownWrites(): ReadonlyMap<string, LocalWritesState>
}

/** Sets up this host to say which project data it has (on requests named `report`), to take part in moves, and to keep standby data. */
export function setUpOwnData(
  host: Host<ProjectsOptions>,
  store: ProjectStore,
  engine: DockerEngine,
  report: string,
  restores: DataHost['restores'],
  clusterOf: () => Cluster,
): OwnProjectData {
  const { node, log } = host
  const dataDir = () => host.options().dataDir
  const storage: Storage = new Storage(engine, node, (path, signal) => dataFolder.prepareFor(path, signal))
  const dataFolder = new DataFolder({ path: dataDir, defaultPath: DEFAULT_DATA_DIR }, { storage, log })
  const closing = new Loop(
    { retryMs: RETRY_MS },
    {
      step: (signal) => dataFolder.closeExisting(signal).then(() => Infinity),
      failed: (err) => log.debug({ err }, 'the folder of projects cannot be closed yet'),
    },
  )
  runLoop(host, 'closing the folder of projects', closing)
  const runtimeDir = (name: string): string =>
    join(runtimeDirectory(process.env) ?? host.config().dataDir, name)
  const moveHelpers = startOnDemand(host, store, {
    name: 'the helpers of moves',
    isNeeded: () => false,
    start: () =>
      new (helpersModule().MoveHelpers)({ node, runtimeDir: runtimeDir('moves') }, { engine, log, store }),
  })
  const { get: names, peek: loadedNames } = startOnDemand(host, store, {
    name: 'the helper for the names of data',
    isNeeded: () => false,
    start: () => new (namesModule().NameHelper)({ node, runtimeDir: runtimeDir('names') }, { engine, log }),
  })
  const mayName = async (signal: AbortSignal): Promise<boolean> => {
    if (host.levels.refusal(LEVEL.dataNames) !== null || !(await names().isAvailable(signal))) return false
    await host.levels.require(LEVEL.dataNames, { signal })
    return true
  }
  const takenNames = { byFolders: new Map(), byPool: new Map() }
  host.findings.add({ find: () => findTakenNames(node, store.projects.values.values(), takenNames) })
  const ages = new TrashAges(join(host.config().dataDir, 'trash.json'), { clock: host.clock, log })
  const projectOf = (record: string): string =>
    store.projects.values.get(record)?.partOf ?? store.formerGroups.values.get(record)?.project ?? record
  const own: DataHost = {
    trash: { helper: names, ages, projectOf },
    ...{ names, mayName, takenNames },
    earlyReaders: new Map(),
    moveHelpers,
    node,
    log,
    dataDir,
    prepareDataDir: (signal) => dataFolder.prepare(signal),
    storage,
    restores,
    records: store,
    marks: new DataMarks(storage, dataDir, loadedNames),
  }
  const { get: pools, peek } = startOnDemand(host, store, {
    name: 'the standby copies',
    isNeeded: () => store.projects.values.values().some(hasPools),
    start: () =>
      ownPoolsModule().startOwnPools(host, {
        store,
        engine,
        clusterOf,
        data: own,
        connect: dialerOf(host, ROUNDS_PURPOSE),
      }),
  })
  const standbys = () => pools().standbys
  host.findings.add({ find: () => (peek() ? findSparedPools(node, standbys()) : []) })
  expireTrash(host, ages, own, () => pools().host)
  offerConfirmer(host, () => pools().confirmers)
  const survey = async (question: SurveyQuestion, signal: AbortSignal): Promise<HostSurvey> =>
    pools().withPools(await surveyHost(own, question, signal), question.name, signal)
  host.reports.offer(report, (question, _from, signal) =>
    survey(question as SurveyQuestion, signal).catch((err) => {
      log.warn({ err }, 'this host cannot tell which data it has of a project')
      throw err
    }),
  )
  host.reports.offer(POOLS_REPORT, (question, _from, signal) =>
    pools().answer(question as PoolQuestion, signal),
  )
  const inventories = new SerialQueue()
  host.reports.offer(ACCOUNT_REPORT, async (question, _from, signal) =>
    (await import('./own-account.ts')).answerAccount(
      { data: own, store, pools, inventories },
      question as AccountQuestion,
      signal,
    ),
  )

  const nameOf = (peer: string): string | null => host.membership.get(peer)?.name ?? null
  const source = new MoveSource(own, { store, nameOf })
  host.mesh.sockets.accept(PURPOSE, (from, socket) => void source.serve(from, socket))
  host.mesh.sockets.accept(
    ROUNDS_PURPOSE,
    (from, socket) => void standbys().serve(nameOf(from) ?? '', socket),
  )
  host.run('moves of data', new Mover(own, { store, standbys, connect: dialerOf(host, PURPOSE) }))
  const links = new FolderLinks(own)
  let ofStandIns: ReadonlyMap<string, Finding> = new Map()
  // Warn of files written at a project's vacated paths only while it is on another host. Once it is back it uses them, so they must not be removed.
  const isAway = (name: string): boolean => store.projects.values.get(name)?.homes[0]?.node !== node
  host.findings.add({ find: () => [...ofStandIns].flatMap(([name, found]) => (isAway(name) ? found : [])) })
  host.findings.add({ find: () => findEarlyReaders(own) })
  const linking = new Loop(
    { retryMs: RETRY_MS },
    {
      async step(signal) {
        if (own.earlyReaders?.size)
          await (
            await import('../../../../providers/projects/data/names/early-readers.ts')
          ).reviewEarlyReaders(own, signal)
        await links.retry(signal)
        ofStandIns = await findStandInWrites(own, [...store.projects.values.values()], signal)
        return RETRY_MS
      },
      failed: (err) => log.debug({ err }, 'the folders and volumes of projects cannot be examined'),
    },
  )
  runLoop(host, 'the links beside Compose files', linking)
  return {
    ...{ host: own, engine, standbys },
    local: new LocalData(own, standbys, links),
    ownWrites: () => peek()?.confirmers.states ?? new Map(),
    ownPools: () =>
      new Map(
        peek()
          ?.standbys.keepers.entries()
          .flatMap(([name, { status }]) => (status ? [[name, status] as const] : [])),
      ),
  }
}

/** Lets the proxy that holds back HTTP responses wait until the standby has the writes. That proxy outlives the btrfs pools, and must not start them. */
export function offerConfirmer(host: Pick<Host, 'run' | 'views'>, confirmer: () => WriteConfirmer): void {
  const started = Promise.withResolvers<void>()
  let isStopped = false
  host.run('the confirmation of writes', {
    start: async () => {
      isStopped = false
      started.resolve()
    },
    stop: async () => {
      isStopped = true
    },
  })
  host.views.writeConfirmer = {
    async confirm(project, signal) {
      await abortable(started.promise, signal)
      if (isStopped) throw new Error('the agent is stopping')
      await confirmer().confirm(project, signal)
    },
  }
}

/** Returns the function that opens sockets of a protocol to other hosts. */
export function dialerOf({ membership, mesh }: Host, purpose: string): Connect {
  return async (name, signal) => {
    const peer = livingMember({ membership }, name)
    if (peer === undefined) throw new Error(`${name} is away`)
    const { socket } = await mesh.sockets.open(peer.id, purpose, signal)
    // Close the socket when its host fails: a host without power closes none, and a hanging replication would block the next ones after its return.
    const endIfFailed = ({ id, status }: Member): void => {
      if (id === peer.id && status === 'failed') socket.destroy(new Error(`${name} is away`))
    }
    if (purpose !== PURPOSE) socket.once('close', membership.onChange(endIfFailed))
    return socket
  }
}

/**
 * Erases what has been in this host's trash for seven days. Reading the trash needs Docker, so the agent does that only when an entry has
 * expired, and once after the agent's start, to find entries whose age it has not stored.
 */
function expireTrash(
  host: Pick<Host, 'run' | 'clock'>,
  ages: TrashAges,
  data: DataHost,
  poolHost: () => PoolHost,
): void {
  let hasLooked = false
  const step = async (signal: AbortSignal): Promise<number> => {
    const expired = await ages.save()
    if (!hasLooked && (await lstat(data.dataDir()).catch(() => null))) {
      const { readTrash } = await import('../../../../providers/projects/data/trash/entries.ts')
      await readTrash(data, null, signal)
    }
    hasLooked = true
    if (expired.length === 0) return STEP_MS
    const { eraseExpired } = await import('../../../../providers/projects/data/trash/erasure.ts')
    await eraseExpired(poolHost(), expired, signal)
    return STEP_MS
  }
  const failed = (err: unknown): void => data.log.debug({ err }, 'the trash cannot be examined now')
  const loop = new Loop({ retryMs: STEP_MS }, { step, failed, timers: host.clock })
  host.run('the expiry of the trash', {
    start: async () => {
      await ages.save()
      loop.start(STEP_MS)
    },
    stop: async () => {
      await loop.stop()
      await ages.save()
    },
  })
}
