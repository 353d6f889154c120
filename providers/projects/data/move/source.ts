import type { Socket } from 'node:net'
import { posix } from 'node:path'
import { messageOf } from '../../../../runtime/errors.ts'
import { FRAMES } from '../../../../runtime/framed-socket.ts'
import { collecting } from '../../../../runtime/garbage.ts'
import { fieldsOf } from '../../../../runtime/json.ts'
import { digestOf } from '../../../../runtime/tar.ts'
import { resultOf } from '../../../helpers/exchange.ts'
import { splitKey } from '../../model/data-keys.ts'
import { refused } from '../../model/errors.ts'
import type { Move, Project } from '../../model/project.ts'
import type { ProjectStore } from '../../model/store.ts'
import { TRASH_HINT } from '../../model/trash.ts'
import { immovableRemedy, requireMovablePlaces } from '../checks/immovable.ts'
import type { DataHost } from '../host/data-host.ts'
import { buildLeftMark } from '../names/departure.ts'
import { placeText } from '../place-text.ts'
import { homeOf, pickPlaces } from '../places.ts'
import { noteLastPass, noteSources } from '../settle/proofs.ts'
import { syncDisks } from '../storage/file-systems.ts'
import { TOP } from '../storage/storage.ts'
import type { Example } from '../transfer/helper/file-metadata.ts'
import { type HelperMethodCall, helperSpecOf } from '../transfer/helper-spec.ts'
import {
  HelperFailure,
  type MovedItem,
  type MoveResults,
  type MoveWireRequest,
  Wire,
} from '../transfer/wire.ts'
import { requireAccepted, runSurvey } from './losses.ts'
import { demandRest, listMovedItems } from './parts.ts'

interface SourceCollaborators {
  readonly store: Pick<ProjectStore, 'projects' | 'refresh'>
  /** Returns the name of the cluster member with this peer id; null if it is no member. */
  readonly nameOf: (peer: string) => string | null
}

const READ_MS = 10_000
/** Time limit for measuring the data before a move. Measuring reads everything, so large data are counted only in part. */
const MEASURE_MS = 15_000
const SIGN_OF_LIFE_MS = 5_000

/** Serves a project's data on the host that it leaves: only for a move that the replicated state names, and only to that move's target host. */
export class MoveSource {
  readonly #host: DataHost
  readonly #with: SourceCollaborators
  /** The volumes and folders that the latest move of each project copies, by project. */
  readonly #listed = new Map<string, { readonly id: string; readonly parts: readonly MovedItem[] }>()

  constructor(host: DataHost, collaborators: SourceCollaborators) {
    this.#host = host
    this.#with = collaborators
  }

  /** Answers the single request that a move's target host sends on a socket. Never rejects. */
  async serve(from: string, socket: Socket): Promise<void> {
    const wire = new Wire(socket)
    const closed = new AbortController()
    socket.once('close', () => closed.abort())
    let timer: NodeJS.Timeout | undefined
    try {
      const request = fieldsOf(await wire.readJson()) as unknown as MoveWireRequest
      // Empty frames keep the socket alive during slow work. That cannot hang, because each step of the work has its own time limit.
      if (request.kind !== 'send')
        timer = setInterval(() => wire.write(FRAMES.data, Buffer.alloc(0)).catch(() => {}), SIGN_OF_LIFE_MS)
      await wire.writeJson(FRAMES.result, await this.#answer(from, request, wire, closed.signal))
    } catch (error) {
      await wire.writeError(error).catch(() => {})
    } finally {
      clearInterval(timer)
      socket.end()
    }
  }

  async #answer(
    from: string,
    request: MoveWireRequest,
    wire: Wire,
    signal: AbortSignal,
  ): Promise<MoveResults[keyof MoveResults]> {
    const { storage, marks } = this.#host
    await this.#with.store.refresh({ signal, timeoutMs: READ_MS })
    const { project, move } = this.#moveOf(from, request)
    if (request.kind === 'measure') await demandDocker(this.#host, project.name, move, signal)
    for (const [name, { id }] of this.#listed)
      if (this.#with.store.projects.values.get(name)?.move?.id !== id) this.#listed.delete(name)
    // The list of data to move is cached, since listing takes a container for each path while the project is down. Each attempt's `list` renews it.
    const known = this.#listed.get(project.name)
    const isKnown = known?.id === move.id && request.kind !== 'list' && !isLive(request)
    const parts = isKnown ? known.parts : await listMovedItems(this.#host, project, move, signal)
    if (request.kind === 'list') this.#listed.set(project.name, { id: move.id, parts })
    await demandRest(this.#host, project.name, parts, isLive(request), signal)
    if (request.kind === 'list') noteLastPass(this.#host, project.name, move)
    const survey = () => resultOf(this.#callHelper(request, parts, { method: 'survey' }, signal))
    if (request.kind === 'survey') return (await survey()) as readonly Example[]
    if (request.kind === 'measure') {
      await requireMovableParts(this.#host, move, parts, signal)
      // A target host with an older agent would drop ACLs and attributes, and still report that its copy equals the source.
      if (!request.takesMetadata && parts.some(({ hasMetadata }) => hasMetadata))
        requireAccepted(move, (await runSurvey(move, survey)) ?? [], `${move.to} has a release before 0.8.0`)
      await this.#requireRoomForMark(project.name, signal)
      const outermost = parts.flatMap(({ place, within }) => (within === null ? place : []))
      await noteSources(this.#host, project.name, move, outermost, signal)
      return this.#measured(parts, signal)
    }
    if (request.kind === 'list') return parts
    if (request.kind === 'leave') {
      const givenUp = pickPlaces(homeOf(project, move.from)?.places, (_, key) => !!move.rejoins?.[key])
      const places = { ...Object.fromEntries(parts.map(({ key, place }) => [key, place])), ...givenUp }
      const at = new Date().toISOString()
      const mark = await buildLeftMark(
        this.#host,
        { id: move.id, at, to: move.to, places, isFinal: false },
        signal,
      )
      await marks.alone(project.name, async () => {
        // The move is checked again under the lock: if it was given up, the project may run here again, on data marked as stale for good.
        this.#moveOf(from, request)
        await marks.write(project.name, `left-${move.id}`, mark, signal)
      })
      await syncDisks(signal)
      return null
    }
    if (request.kind === 'tree-digest')
      return String(await resultOf(this.#callHelper(request, parts, { method: 'digest' }, signal)))
    if (request.kind === 'changes' || request.kind === 'live-changes' || request.kind === 'metadata') {
      const call: HelperMethodCall =
        request.kind === 'metadata'
          ? { method: 'listMetadata' }
          : { method: 'changes', args: [isLive(request)], input: wire.read() }
      for await (const chunk of collecting(this.#callHelper(request, parts, call, signal)))
        await wire.write(FRAMES.data, chunk)
      return null
    }
    const part = parts.find(({ key }) => key === request.key)
    if (part === undefined) throw refused('the move has no such data')
    if ('volume' in part.place && !(await storage.has(part.place, signal)))
      throw refused(`${placeText(part.place, part.key)} has gone from ${this.#host.node}`)
    if (request.kind === 'digest') return storage.read(part.place, topOf(part), signal, digestOf)
    return storage.read(part.place, topOf(part), signal, async (tar) => {
      for await (const chunk of tar) await wire.write(FRAMES.data, chunk)
      return null
    })
  }

  /** Checks early that the marker file of the move's last step can be written. A full disk would otherwise fail the move after all its downtime. */
  async #requireRoomForMark(project: string, signal: AbortSignal): Promise<void> {
    const { marks, node, dataDir } = this.#host
    await marks.alone(project, async () => {
      const written = marks.write(project, 'probe', { disks: {} }, signal)
      await written
        .finally(() => marks.erase(project, 'probe', signal))
        .catch((error) => {
          if (!/no space left|quota exceeded/i.test(messageOf(error))) throw error
          throw refused(
            `the disk with ${JSON.stringify(dataDir())} on ${node} is full, and a move must write a note there; free a megabyte, and move again (${TRASH_HINT})`,
          )
        })
    })
  }

  #callHelper(
    { project, id }: MoveWireRequest,
    parts: readonly MovedItem[],
    call: HelperMethodCall,
    signal: AbortSignal,
  ): AsyncGenerator<Buffer, unknown> {
    const { moveHelpers, node } = this.#host
    if (moveHelpers === undefined) throw new HelperFailure(`${node} has no helper`)
    return moveHelpers.get().call(helperSpecOf(project, id, parts, true), call, signal)
  }

  #moveOf(from: string, { project: name, id, kind }: MoveWireRequest): { project: Project; move: Move } {
    const project = this.#with.store.projects.values.get(name)
    const move = project?.move
    const steps = isLive({ kind }) ? ['preparing', 'stopping', 'copying'] : ['copying']
    const isOurs = move?.id === id && move?.from === this.#host.node && move.to === this.#with.nameOf(from)
    if (!project || !move || !isOurs || !steps.includes(move.step))
      throw refused(`${this.#host.node} knows of no such move`)
    return { project, move }
  }

  async #measured(parts: readonly MovedItem[], signal: AbortSignal): Promise<readonly MovedItem[]> {
    const until = performance.now() + MEASURE_MS
    const count = async (tar: AsyncIterable<Buffer>): Promise<number> => {
      let bytes = 0
      for await (const chunk of tar) {
        bytes += chunk.length
        if (performance.now() > until) break
      }
      return bytes
    }
    const measured: MovedItem[] = []
    for (const part of parts) {
      const bytes = part.within ? 0 : await this.#host.storage.read(part.place, TOP, signal, count)
      measured.push({ ...part, bytes })
    }
    return measured
  }
}

/** Refuses to move data off a file server or a mounted disk without consent, since others may expect the project's writes there. */
async function requireMovableParts(
  host: DataHost,
  { acceptsLoss, undoes, to }: Move,
  parts: readonly MovedItem[],
  signal: AbortSignal,
): Promise<void> {
  if (acceptsLoss || undoes) return
  await requireMovablePlaces(
    host,
    parts.flatMap(({ place, within }) => (within === null ? place : [])),
    (found) =>
      `which a move leaves alone. ${immovableRemedy(found)}. To go on with a copy of the files on ${to}, add --accept-loss`,
    signal,
  )
}

/** Tells whether a request of a move's target host may be served while the project still runs. */
function isLive({ kind }: Pick<MoveWireRequest, 'kind'>): boolean {
  return kind === 'measure' || kind === 'survey' || kind === 'live-changes'
}

/** Returns the top entry's name in the tar of a moved volume or path. A single file keeps its own name, as it is unpacked beside other files. */
export function topOf({ key, isFile }: MovedItem): string {
  return isFile ? posix.basename(splitKey(key).rest) : TOP
}

/** Refuses a move on a host with Podman, which cannot copy data. @throws ProjectError `PRJ_REFUSED`, DockerError */
export async function demandDocker(
  host: DataHost,
  project: string,
  { to }: Move,
  signal: AbortSignal,
): Promise<void> {
  if (!(await host.storage.isPodman(signal))) return
  const remedy =
    host.node === to
      ? 'Choose another host'
      : `Stop the project, copy its data yourself, and run: sudo constellation projects move ${project} ${to} --existing`
  throw refused(`${host.node} runs Podman, and data can be moved only between hosts with Docker. ${remedy}`)
}
