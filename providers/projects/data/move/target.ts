import type { Socket } from 'node:net'
import { posix } from 'node:path'
import { addAbortSignal } from 'node:stream'
import { FRAMES } from '../../../../runtime/framed-socket.ts'
import { shellQuote } from '../../../../runtime/shell-quote.ts'
import { sizeText } from '../../../../runtime/text.ts'
import type { DataPlace, Move, Project } from '../../project.ts'
import { itemText } from '../changes.ts'
import type { DataHost } from '../data-host.ts'
import { syncDisks } from '../file-systems.ts'
import type { ProjectMarks } from '../marks.ts'
import { leftBehindText, placeText, usualPlace, volumeLabels } from '../places.ts'
import { demandMounted } from '../presence.ts'
import { deleteCopy, settle } from '../settle.ts'
import { digestOf } from '../tar.ts'
import { refusal } from './parts.ts'
import { demandRoom } from './room.ts'
import { demandDocker, topOf } from './source.ts'
import type { MoveProgress, MoveSteps } from './steps.ts'
import { type MovedItem, type MoveResults, type MoveWireRequest, Wire } from './wire.ts'

export interface TargetCollaborators {
  /** Opens a socket to a host, by its name. */
  readonly connect: (node: string, signal: AbortSignal) => Promise<Socket>
  /** Hears of progress very often. */
  readonly tell: (progress: MoveProgress) => void
}

/** A part, and where its copy lies. */
interface Copy {
  readonly part: MovedItem
  readonly place: DataPlace
}

const ROOM_CHECK_BYTES = 64 * 2 ** 20

/**
 * One attempt of the host that a project moves to. It writes only to places that it has found free and noted in a mark, so the next
 * attempt may delete them and start over. Methods throw ProjectError, DockerError, or the error of a socket.
 */
export class MoveTarget implements MoveSteps {
  readonly #host: DataHost
  readonly #with: TargetCollaborators
  readonly #project: Project
  readonly #move: Move
  readonly #signal: AbortSignal
  #bytes = 0

  constructor(
    host: DataHost,
    collaborators: TargetCollaborators,
    project: Project,
    move: Move,
    signal: AbortSignal,
  ) {
    this.#host = host
    this.#with = collaborators
    this.#project = project
    this.#move = move
    this.#signal = signal
  }

  /** Whether this host could take the data. It changes nothing. */
  async check(): Promise<MoveProgress> {
    await demandDocker(this.#host, this.#project.name, this.#move, this.#signal)
    const copies = this.#copiesOf(await this.#ask('measure'))
    const marks = await this.#settle()
    if (!marks.copies.some(({ id }) => id === this.#move.id)) await this.#demandFree(copies, marks)
    await demandRoom(
      this.#host,
      copies.map(({ part, place }) => ({ place, bytes: part.bytes })),
      this.#signal,
    )
    const bytes = copies.reduce((sum, { part }) => sum + part.bytes, 0)
    return { state: 'checked', text: `${this.#host.node} can take ${sizeText(bytes)}`, bytes, places: {} }
  }

  /** Copies, compares, and has the source mark its data as outdated. */
  async copy(): Promise<MoveProgress> {
    const host = this.#host
    const signal = this.#signal
    const { name } = this.#project
    const { id, from } = this.#move
    const copies = this.#copiesOf(await this.#ask('list'))
    const outermost = copies.filter(({ part }) => part.within === null)
    const places = Object.fromEntries(copies.map(({ part, place }) => [part.key, place]))
    const marks = await this.#settle()
    const earlier = marks.copies.find((copy) => copy.id === id)
    const mark = async (isEqual: boolean) => {
      await host.marks.alone(name, () =>
        host.marks.write(name, `copy-${id}`, { id, places, isEqual }, signal),
      )
      await syncDisks(signal)
    }
    // An equal copy is never touched again: its report may be on its way, and the project about to start on it.
    if (!earlier?.isEqual) {
      if (earlier === undefined) await this.#demandFree(copies, marks)
      else await deleteCopy(host, name, earlier, signal)
      await mark(false)
      for (const copy of outermost) await this.#fetch(copy)
      this.#tell('comparing', `writing ${sizeText(this.#bytes)} to the disk`)
      await syncDisks(signal)
    }
    for (const copy of outermost) await this.#compare(copy)
    await host.marks.alone(name, () => host.marks.reuse(name, marks.left, Object.values(places), signal))
    await mark(true)
    await this.#ask('leave')
    const old = Object.fromEntries(outermost.map(({ part }) => [part.key, part.place]))
    return { state: 'equal', text: leftBehindText(from, old), bytes: this.#bytes, places }
  }

  #copiesOf(parts: readonly MovedItem[]): readonly Copy[] {
    const fresh = (key: string) =>
      usualPlace(this.#project.name, { key }, this.#host.dataDir(), this.#move.id)
    return parts.map((part) => {
      const place = fresh(part.within?.key ?? part.key)
      const subpath = part.within?.subpath ?? ''
      return { part, place: 'path' in place ? { path: posix.join(place.path, subpath) } : place }
    })
  }

  async #demandFree(copies: readonly Copy[], marks: ProjectMarks): Promise<void> {
    const { storage, node } = this.#host
    for (const { part, place } of copies.filter((copy) => copy.part.within === null)) {
      if ('volume' in place) {
        if (await storage.has(place, this.#signal)) throw refusal(`${node} has ${placeText(place)} already`)
        continue
      }
      demandMounted(this.#host, this.#project.name, place.path, marks)
      const found = await storage.look(place.path, this.#signal)
      if (found === 'missing' || (found === 'empty' && !part.isFile)) continue
      throw refusal(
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
    await this.#request({ kind: 'send', key: part.key }, (wire) => {
      const tar = this.#counted(wire.read(), { part, place })
      return folder === null ? storage.write(place, tar, signal) : storage.writeInto(folder, tar, signal)
    })
  }

  async *#counted(tar: AsyncIterable<Buffer>, { part, place }: Copy): AsyncGenerator<Buffer> {
    let checkedAt = this.#bytes
    for await (const chunk of tar) {
      this.#bytes += chunk.length
      if (this.#bytes - checkedAt >= ROOM_CHECK_BYTES) {
        checkedAt = this.#bytes
        await demandRoom(this.#host, [{ place, bytes: 0 }], this.#signal)
      }
      this.#tell('copying', `copying ${itemText(part.key)}: ${sizeText(this.#bytes)} so far`)
      yield chunk
    }
  }

  async #compare({ part, place }: Copy): Promise<void> {
    const { storage, node } = this.#host
    this.#tell('comparing', `comparing ${itemText(part.key)}`)
    if ('volume' in place && !(await storage.has(place, this.#signal)))
      throw refusal(`${placeText(place)} has gone from ${node}`)
    const both = [this.#ask('digest', part.key), storage.read(place, topOf(part), this.#signal, digestOf)]
    // Both must have ended before another attempt deletes what is being read.
    await Promise.allSettled(both)
    const [theirs, ours] = await Promise.all(both)
    if (theirs !== ours)
      throw refusal(
        `the copy of ${itemText(part.key)} differs from the original. Something writes to it, or ${node} cannot keep its owners, modes or links`,
      )
  }

  #settle(): Promise<ProjectMarks> {
    return this.#host.marks.alone(this.#project.name, () => settle(this.#host, this.#project, this.#signal))
  }

  #tell(state: MoveProgress['state'], text: string): void {
    this.#with.tell({ state, text, bytes: this.#bytes, places: {} })
  }

  #ask<Kind extends keyof MoveResults>(kind: Kind, key = ''): Promise<MoveResults[Kind]> {
    return this.#request({ kind, key }, (wire) => wire.readJson() as Promise<MoveResults[Kind]>)
  }

  async #request<T>(
    request: Pick<MoveWireRequest, 'kind' | 'key'>,
    read: (wire: Wire) => Promise<T>,
  ): Promise<T> {
    const socket = await this.#with.connect(this.#move.from, this.#signal)
    try {
      const wire = new Wire(addAbortSignal(this.#signal, socket))
      await wire.writeJson(FRAMES.request, { ...request, project: this.#project.name, id: this.#move.id })
      return await read(wire)
    } finally {
      socket.destroy()
    }
  }
}
