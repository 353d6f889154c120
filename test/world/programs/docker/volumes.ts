import type { Inode } from '../../kernel/file-system.ts'
import { type Engine, ROOT } from './engine.ts'
import { type Labels, Refusal } from './requests.ts'
import { removeTree } from './trees.ts'

/** A volume as the API shows it. */
export interface Volume {
  readonly Name: string
  readonly Driver: 'local'
  readonly Mountpoint: string
  readonly CreatedAt: string
  readonly Labels: Labels | null
  readonly Options: Labels | null
  readonly Scope: 'local'
}

/** The folder with the content of a volume. */
export function volumeFolder(name: string): string {
  return `${ROOT}/volumes/${name}/_data`
}

/** The volumes of the driver `local`. One with options is bound to a folder for as long as something uses it. */
export class Volumes {
  readonly all = new Map<string, Volume>()
  readonly #engine: Engine
  readonly #bound = new Map<Volume, { readonly point: Inode; users: number }>()

  constructor(engine: Engine) {
    this.#engine = engine
  }

  /** @throws Refusal if there is none */
  get(name: string): Volume {
    const found = this.all.get(name)
    if (found === undefined) throw new Refusal(404, `get ${name}: no such volume`)
    return found
  }

  /** Returns the volume of this name as it is, or makes it. Without a name, it gets a random one. */
  create(name = '', labels: Labels | null = null, options: Labels | null = null): Volume {
    const engine = this.#engine
    const Name = name || engine.host.world.hex(64)
    return this.all.getOrInsertComputed(Name, () => {
      if (!/^[a-zA-Z0-9][\w.-]+$/.test(Name))
        throw new Refusal(
          400,
          `create ${Name}: "${Name}" includes invalid characters for a local volume name`,
        )
      const unknown = Object.keys(options ?? {}).find((key) => !['type', 'o', 'device'].includes(key))
      if (unknown !== undefined) throw new Refusal(400, `create ${Name}: invalid option: "${unknown}"`)
      if (options?.type !== undefined && options.o !== 'bind')
        engine.host.world.refuse(`a volume of the type ${options.type}`)
      const Mountpoint = volumeFolder(Name)
      engine.host.makeFolder(Mountpoint)
      engine.commit()
      engine.emit('volume', 'create', Name)
      const CreatedAt = `${engine.now().slice(0, 19)}Z`
      return {
        Name,
        Driver: 'local',
        Mountpoint,
        CreatedAt,
        Labels: labels,
        Options: options,
        Scope: 'local',
      }
    })
  }

  /** The ids of the containers that have it, whether they run or not. */
  usersOf(name: string): string[] {
    return [...this.#engine.containers.values()].flatMap(({ id, mountPoints }) =>
      mountPoints.some(({ Name }) => Name === name) ? id : [],
    )
  }

  /** @throws Refusal if a container has it */
  remove(name: string): void {
    this.get(name)
    const users = this.usersOf(name)
    if (users.length > 0) throw new Refusal(409, `remove ${name}: volume is in use - [${users.join(', ')}]`)
    const { host } = this.#engine
    removeTree(host.files, `${ROOT}/volumes/${name}`)
    host.disk.sync(host.disk.root)
    this.all.delete(name)
    this.#engine.emit('volume', 'destroy', name)
  }

  /** Makes the content of a volume appear in its folder. Returns the function that ends this use. @throws Refusal */
  use(name: string): () => void {
    const { host } = this.#engine
    const volume = this.get(name)
    const { Mountpoint: path, Options } = volume
    if (Options?.device === undefined) return () => {}
    let bound = this.#bound.get(volume)
    // A boot has ended all uses.
    if (bound === undefined || !host.mounted.has(bound.point)) {
      bound = { point: host.files.find(path, 'mount'), users: 0 }
      try {
        host.mount(path, host.files.find(Options.device, 'mount'))
      } catch (error) {
        throw Refusal.from(
          error,
          500,
          `error while mounting volume '${path}': failed to mount local volume: `,
        )
      }
      this.#bound.set(volume, bound)
    }
    const use = bound
    use.users++
    return () => {
      if (--use.users === 0 && this.#bound.get(volume) === use) host.mounted.delete(use.point)
    }
  }
}
