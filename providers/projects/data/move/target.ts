import { posix } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { shellQuote } from '../../../../runtime/shell-quote.ts'
import { digestOf } from '../../../../runtime/tar.ts'
import { shorten, sizeText } from '../../../../runtime/text.ts'
import { itemText } from '../../model/data-keys.ts'
import { refused } from '../../model/errors.ts'
import type { DataPlace, Move, Project } from '../../model/project.ts'
import { demandMounted } from '../checks/presence.ts'
import type { DataHost } from '../host/data-host.ts'
import type { CopyMark, NameSwap, ProjectMarks } from '../marks/marks.ts'
import { namesRemark, planArrival, unblock } from '../names/arrival.ts'
import { placesAfter, stagedPlaces } from '../names/planning.ts'
import { placeText } from '../place-text.ts'
import {
  type DataLocations,
  groupsOf,
  leftBehindText,
  placeList,
  usualPlace,
  volumeLabels,
} from '../places.ts'
import { deleteCopy, settle } from '../settle/settle.ts'
import { syncDisks } from '../storage/file-systems.ts'
import { probeContents } from '../storage/lookups.ts'
import { helperSpecOf } from '../transfer/helper-spec.ts'
import type { MoveAttempt, MoveProgress, MoveSteps } from '../transfer/steps.ts'
import type { Connect } from '../transfer/wire.ts'
import { HelperFailure, type MovedItem } from '../transfer/wire.ts'
import { usersOf, userText } from '../usage/users.ts'
import { refuseUnstorable } from './losses.ts'
import { MetadataStep } from './metadata.ts'
import { Passes } from './passes.ts'
import { demandRoom } from './room.ts'
import { demandDocker, topOf } from './source.ts'
import { SourceClient } from './source-client.ts'

/** A volume, folder or file that a move copies, and where its copy is written on this host. */
interface Copy {
  readonly part: MovedItem
  readonly place: DataPlace
}

const ROOM_CHECK_BYTES = 64 * 2 ** 20

/**
 * One attempt at a move's step, on the target host. It writes only to volumes and folders that it has found free and listed in a marker
 * file, so the next attempt may delete them and start over. Methods throw ProjectError, DockerError, or the error of a socket.
 */
export class MoveTarget implements MoveSteps {
  readonly #host: DataHost
  readonly #source: SourceClient
  readonly #metadata: MetadataStep
  readonly #onProgress: MoveAttempt['tell']
  readonly #project: Project
  readonly #move: Move
  readonly #signal: AbortSignal
  #bytes = 0
  /** The renames that give the copied data the Compose file's volume names and paths; undefined if they keep generated names. */
  #swaps: readonly NameSwap[] | undefined

  constructor(host: DataHost, connect: Connect, attempt: MoveAttempt) {
    this.#host = host
    this.#source = new SourceClient(connect, attempt)
    this.#metadata = new MetadataStep(host, this.#source, attempt)
    this.#onProgress = attempt.tell
    this.#project = attempt.project
    this.#move = attempt.move
    this.#signal = attempt.signal
  }

  /** Checks that this host can take the data of a moving project, and copies what it can while the project still runs. */
  async check(): Promise<MoveProgress> {
    await demandDocker(this.#host, this.#project.name, this.#move, this.#signal)
    const parts = await this.#source.ask('measure', { takesMetadata: this.#host.moveHelpers !== undefined })
    const marks = await this.#settle()
    const copies = await this.#copiesOf(parts, marks)
    const earlier = marks.copies.find(({ id }) => id === this.#move.id)
    const fresh = unmarked(copies, earlier)
    await this.#demandFree(fresh, marks)
    await demandRoom(
      this.#host,
      fresh.map(({ part, place }) => ({ place, bytes: part.bytes })),
      this.#signal,
    )
    const early = copies.filter(({ part }) => part.hasPasses && this.#host.moveHelpers !== undefined)
    const mark = earlier?.isEqual || early.length === 0 ? null : await this.#createEarly(early, earlier)
    const warning = await this.#metadata.foresee(copies.map(partHere))
    const why = mark && (await this.#copyLive(early, mark))
    const bytes = copies.reduce((sum, { part }) => sum + part.bytes, 0)
    const text = `${this.#host.node} can take the data${why === null ? '' : `, but only after the stop (${why})`}`
    return { state: 'checked', text: text + warning, bytes, places: {} }
  }

  /** Copies the stopped project's data, compares them with the source, and has the source mark its own data as stale. */
  async copy(): Promise<MoveProgress> {
    const host = this.#host
    const signal = this.#signal
    const { name } = this.#project
    const { id, from, rejoins } = this.#move
    const [parts, marks] = await Promise.all([this.#source.ask('list'), this.#settle()])
    const copies = await this.#copiesOf(parts, marks)
    const outermost = copies.filter(({ part }) => part.within === null)
    const places = placesOf(copies)
    const earlier = marks.copies.find((copy) => copy.id === id)
    let rest = outermost
    let warning = earlier?.warning ?? ''
    // A copy that was verified against its source is never written again: the move may have reported success, and the project may be about to start on it.
    if (!earlier?.isEqual) {
      await this.#demandFree(unmarked(copies, earlier), marks)
      if (earlier !== undefined && (await this.#copyChanges(copies, earlier)))
        rest = outermost.filter(({ part }) => !part.hasPasses)
      else if (earlier !== undefined) await deleteCopy(host, name, earlier, signal)
      if (rest.length > 0) await this.#mark(places, false)
      await unblock(
        host,
        name,
        rest.flatMap(({ part, place }) => (part.key.startsWith('path:') ? [place] : [])),
        marks.renamed,
        signal,
      )
      for (const copy of rest) await this.#fetch(copy)
      this.#tell('comparing', 'copying and comparing ACLs and attributes')
      warning = await this.#metadata.complete(outermost.map(partHere), rest.map(partHere))
      this.#tell('comparing', `writing ${sizeText(this.#bytes)} to the disk`)
      await syncDisks(signal)
    }
    for (const copy of rest) await this.#compare(copy)
    await host.marks.alone(name, () => host.marks.reuse(name, marks.left, Object.values(places), signal))
    await this.#mark(places, true, warning)
    await this.#source.ask('leave')
    const old = Object.fromEntries(outermost.map(({ part }) => [part.key, part.place]))
    const named = { ...placesAfter(places, this.#swaps ?? []), ...rejoins }
    const remark = this.#swaps ? namesRemark(host, this.#project, named) : ''
    return {
      state: 'equal',
      text: leftBehindText(this.#project, from, { ...old, ...rejoins }) + remark + warning,
      bytes: this.#bytes,
      places: named,
    }
  }

  /** Creates the volumes and folders that a move fills while the project still runs, and returns the marker file that lists them. */
  async #createEarly(early: readonly Copy[], earlier: CopyMark | undefined): Promise<CopyMark> {
    const mark = await this.#mark({ ...earlier?.places, ...placesOf(early) }, false)
    for (const { part, place } of early)
      await this.#host.storage.create(place, volumeLabels(this.#project.name, part.key), this.#signal)
    return mark
  }

  /** Copies a moving project's data while it still runs. Returns why the helper containers cannot do that; null if they have copied. */
  async #copyLive(early: readonly Copy[], mark: CopyMark): Promise<string | null> {
    const { marks } = this.#host
    const { name, wanted } = this.#project
    const signal = this.#signal
    const passes = this.#passesOf(early, wanted === 'stopped' ? 'copying' : 'copying while it runs')
    if (passes === null) return null
    const why = await this.#failureOf(() => passes.catchUp())
    if (why !== null) {
      await deleteCopy(this.#host, name, mark, signal)
      await marks.alone(name, () => marks.erase(name, `copy-${mark.id}`, signal))
    }
    await syncDisks(signal)
    return why
  }

  /** Brings data that were copied earlier in the move up to date, and compares them with the source. Returns false if all must be copied again. */
  async #copyChanges(copies: readonly Copy[], earlier: CopyMark): Promise<boolean> {
    const early = copies.filter(({ part }) => part.hasPasses)
    const places = placesOf(copies)
    const hasSameParts =
      early.every(({ part }) => part.key in earlier.places) &&
      Object.entries(earlier.places).every(([key, place]) => isDeepStrictEqual(places[key], place))
    const passes = hasSameParts ? this.#passesOf(early, 'copying what has changed') : null
    if (passes === null) return false
    const onComparing = (): void => this.#tell('comparing', 'comparing the data')
    return (await this.#failureOf(() => passes.finish(onComparing))) === null
  }

  #passesOf(copies: readonly Copy[], what: string): Passes | null {
    const { moveHelpers } = this.#host
    if (moveHelpers === undefined || copies.length === 0) return null
    this.#tell('copying', what)
    const spec = helperSpecOf(this.#project.name, this.#move.id, copies.map(partHere), false)
    const counted = (stream: AsyncIterable<Buffer>) => this.#counted(stream, copies, what)
    return new Passes(spec, { helpers: moveHelpers.get(), source: this.#source, counted }, this.#signal)
  }

  /** Runs `work`, and returns the message if a helper container has failed; null after a success. */
  async #failureOf(work: () => Promise<void>): Promise<string | null> {
    try {
      await work()
      return null
    } catch (err) {
      if (!(err instanceof HelperFailure)) throw err
      refuseUnstorable(err, this.#host.node)
      const project = this.#project.name
      this.#host.log.warn({ err, project }, `all data of "${project}" are copied while it is stopped`)
      return shorten(err.message, 300)
    }
  }

  async #mark(places: DataLocations, isEqual: boolean, warning = ''): Promise<CopyMark> {
    const { marks } = this.#host
    const { name } = this.#project
    const { id, rejoins } = this.#move
    const mark = {
      id,
      places,
      isEqual,
      ...(warning !== '' && { warning }),
      ...(this.#swaps && { swaps: this.#swaps }),
      ...(rejoins && { rejoins }),
    }
    await marks.alone(name, () => marks.write(name, `copy-${mark.id}`, mark, this.#signal))
    await syncDisks(this.#signal)
    return mark
  }

  /** Chooses where a move writes each volume or folder. An absolute path, which must be empty, is written directly; all else is renamed later. */
  async #copiesOf(parts: readonly MovedItem[], marks: ProjectMarks): Promise<readonly Copy[]> {
    const { id } = this.#move
    const placeOf = ({ key, within }: MovedItem): DataPlace => {
      const place = usualPlace(this.#project.name, { key: within?.key ?? key }, this.#host.dataDir(), id)
      return 'path' in place ? { path: posix.join(place.path, within?.subpath ?? '') } : place
    }
    const fresh = Object.fromEntries(parts.map((part) => [part.key, placeOf(part)]))
    const earlier = marks.copies.find((copy) => copy.id === id)
    const groups = groupsOf(fresh).filter(([key]) => !key?.startsWith('path:'))
    const isPlanned = (key: string): boolean => earlier?.places[key] !== undefined
    const arrival = { id, groups: groups.filter((keys) => !keys.some(isPlanned)), marks }
    const added =
      earlier && !earlier.swaps
        ? undefined
        : await planArrival(this.#host, this.#project, arrival, this.#signal)
    this.#swaps = earlier?.swaps
      ? [...earlier.swaps.filter(({ key }) => isPlanned(key)), ...(added ?? [])]
      : added
    const places = stagedPlaces(fresh, this.#swaps ?? [])
    return parts.map((part) => ({ part, place: places[part.key] as DataPlace }))
  }

  async #demandFree(copies: readonly Copy[], marks: ProjectMarks): Promise<void> {
    const { storage, node } = this.#host
    const outer = copies.filter((copy) => copy.part.within === null)
    const contentOf = await probeContents(storage, placeList(outer), this.#signal)
    for (const { part, place } of outer) {
      const found = contentOf(place)
      if ('volume' in place) {
        if (found !== 'missing') throw refused(`${node} has ${placeText(place)} already`)
        continue
      }
      demandMounted(this.#host, this.#project.name, place.path, marks)
      if (found === 'missing' || (found === 'empty' && !part.isFile)) continue
      const [user] = await usersOf(this.#host, this.#project.name, [place], this.#signal)
      if (user !== undefined)
        throw refused(
          `${placeText(place)} on ${node} is not empty, and ${userText(user)} uses it. Choose another host. If both hosts see the same files there, ` +
            'list it in x-constellation.shared. If a recovery has separated the two projects, add --rejoin',
        )
      throw refused(
        `${placeText(place)} on ${node} is not empty, and a move overwrites nothing. If both hosts see the same files there, list it in ` +
          `x-constellation.shared. Otherwise put it aside there: sudo mv ${shellQuote(place.path)} ${shellQuote(`${place.path}.old`)}`,
      )
    }
  }

  async #fetch({ part, place }: Copy): Promise<void> {
    const { storage } = this.#host
    const signal = this.#signal
    const folder = part.isFile && 'path' in place ? posix.dirname(place.path) : null
    this.#tell('copying', `copying ${itemText(part.key)}`)
    await storage.create(
      folder === null ? place : { path: folder },
      volumeLabels(this.#project.name, part.key),
      signal,
    )
    await this.#source.request({ kind: 'send', key: part.key }, (wire) => {
      const tar = this.#counted(wire.read(), [{ part, place }], `copying ${itemText(part.key)}`)
      const writing =
        folder === null ? storage.write(place, tar, signal) : storage.writeInto(folder, tar, signal)
      return writing.catch((error: unknown) => {
        refuseUnstorable(error, this.#host.node)
        throw error
      })
    })
  }

  async *#counted(tar: AsyncIterable<Buffer>, copies: readonly Copy[], what: string): AsyncGenerator<Buffer> {
    let checkedAt = this.#bytes
    for await (const chunk of tar) {
      this.#bytes += chunk.length
      if (this.#bytes - checkedAt >= ROOM_CHECK_BYTES) {
        checkedAt = this.#bytes
        await demandRoom(
          this.#host,
          copies.map(({ place }) => ({ place, bytes: 0 })),
          this.#signal,
        )
      }
      this.#tell('copying', `${what}: ${sizeText(this.#bytes)} so far`)
      yield chunk
    }
  }

  async #compare({ part, place }: Copy): Promise<void> {
    const { storage, node } = this.#host
    this.#tell('comparing', `comparing ${itemText(part.key)}`)
    if ('volume' in place && !(await storage.has(place, this.#signal)))
      throw refused(`${placeText(place)} has gone from ${node}`)
    const both = [
      this.#source.ask('digest', { key: part.key }),
      storage.read(place, topOf(part), this.#signal, digestOf),
    ]
    // Both hosts must have finished hashing the data before a failure is thrown, because the move's next attempt deletes what is being read.
    await Promise.allSettled(both)
    const [theirs, ours] = await Promise.all(both)
    if (theirs !== ours)
      throw refused(
        `the copy of ${itemText(part.key)} differs from the original. Something writes to it, or ${node} cannot keep its owners, modes or links`,
      )
  }

  #settle(): Promise<ProjectMarks> {
    return this.#host.marks.alone(this.#project.name, () => settle(this.#host, this.#project, this.#signal))
  }

  #tell(state: MoveProgress['state'], text: string): void {
    this.#onProgress({ state, text, bytes: this.#bytes, places: {} })
  }
}

function partHere({ part, place }: Copy): MovedItem {
  return { ...part, place }
}

function placesOf(copies: readonly Copy[]): DataLocations {
  return Object.fromEntries(copies.map(({ part, place }) => [part.key, place]))
}

function unmarked(copies: readonly Copy[], earlier: CopyMark | undefined): readonly Copy[] {
  return copies.filter(({ part }) => !earlier?.places[part.key])
}
