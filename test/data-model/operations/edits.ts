/* Edits of the Compose file. They take effect with the next deploy. */

import { mkdirSync } from 'node:fs'
import { INNER, type Mount, type Name, nameOf, type Service, type Source } from '../compose.ts'
import { addLibraries } from '../libraries.ts'
import type { Project } from '../model.ts'
import { onHost } from '../observe.ts'
import { type Dice, type ProjectOperation, type Sketch, storesIn, when } from '../operation.ts'
import type { Play } from '../play.ts'
import { deploy, holderOf } from './projects.ts'

const KINDS = [
  'volume',
  'volume',
  'volume',
  'named',
  'anonymous',
  'disposable',
  'disposable',
  'folder',
  'adopted',
  'path',
  'external',
]
const VOLUMES = ['volume', 'named']
const OWN = [...new Set(KINDS)]

export const EDITS = {
  /**
   * `add a a1 db volume`. An `adopted` folder, a `path` and an `external` volume exist before the deploy, and have a marker. A
   * `missing-path`, a `missing-external` and a `library` need a standby, so only written sequences have them.
   */
  add: {
    isEdit: true,
    weight: ({ mounts, backups }) => when(mounts.size < 7, backups > 0 ? 8 : 3),
    draw(sketch, dice) {
      const [id, kind] = [`${sketch.letter}${sketch.mounts.size + 1}`, dice.pick(KINDS)]
      const services = kind === 'volume' ? ['db', 'db', 'db', 'web', 'job'] : ['db', 'db', 'web']
      const service = dice.pick(services)
      return edited(sketch, id, service === 'job' ? service : kind, service, kind)
    },
    async run(play, project, id, service, kind) {
      if (kind === 'library') return addLibraries(play, project, id)
      const isMade = kind === 'adopted' || kind === 'path' || kind === 'external'
      if (play.model.stores.has(id) || (isMade && play.cluster.hasFullDisk)) return false
      const source = sourceOf(project, id, kind)
      const store = play.model.addStore(id)
      store.wasDisposable = kind === 'disposable'
      const mount = { store: id, service: service as Service, source, isDisposable: store.wasDisposable }
      play.edit(project, { mounts: [...project.file.mounts, mount] })
      if (!isMade) return
      const holder = play.cluster.host((await holderOf(play, project, service)) ?? project.desk)
      // Files beside the Compose file of a project that runs elsewhere would only be refused.
      if (kind === 'adopted' && holder.name !== project.desk) return
      if (source.kind === 'volume') await holder.must(`docker volume create ${source.name}`)
      const name = nameOf(project, mount) as Name
      const dir = onHost(holder, 'path' in name ? name.path : `/var/lib/docker/volumes/${name.volume}/_data`)
      mkdirSync(dir, { recursive: true })
      Object.assign(store, { host: holder.name, users: [project.name] })
      await play.watch.writeMarker(store, dir)
      play.allowAtStart(id, store.possible)
    },
  },
  /** `share b a1 rw|ro|above`: mounts the volume or the absolute path of another project, or the folder above that path. */
  share: {
    isEdit: true,
    weight: () => 1,
    draw: drawShare,
    run(play, project, id, how) {
      const owner = play.model.projects.get(id.charAt(0))
      const mount = owner && mountOf(owner, id)
      const name = owner && mount && !mount.isDisposable ? nameOf(owner, mount) : null
      if (name === null || mount?.source.kind === 'folder' || mountOf(project, id) !== undefined) return false
      const source: Source =
        'volume' in name
          ? { kind: 'volume', key: id, name: name.volume, isExternal: true }
          : { kind: how === 'above' ? 'above' : 'path', path: name.path }
      const shared = { store: id, service: 'db', source, isReadOnly: how === 'ro' } as const
      return play.edit(project, { mounts: [...project.file.mounts, shared] })
    },
  },
  drop: {
    isEdit: true,
    weight: (sketch) => when(storesIn(sketch, ...OWN).length > 1, 2),
    draw: (sketch, dice) => edited(sketch, dice.pick(storesIn(sketch, ...OWN)), 'dropped'),
    run(play, project, id) {
      const mount = mountOf(project, id)
      if (mount === undefined) return false
      play.dropped.set(id, mount)
      return play.edit(project, { mounts: project.file.mounts.filter((each) => each !== mount) })
    },
  },
  /** Mounts again what was dropped. */
  'add-again': {
    isEdit: true,
    isBasic: true,
    weight: (sketch) => when(storesIn(sketch, 'dropped').length > 0 && !sketch.isEdited, 3),
    draw: (sketch, dice) => edited(sketch, dice.pick(storesIn(sketch, 'dropped')), 'folder'),
    run(play, project, id) {
      const mount = play.dropped.get(id)
      if (mount === undefined || mountOf(project, id) !== undefined) return false
      return play.edit(project, { mounts: [...project.file.mounts, mount] })
    },
  },
  /** Gives a volume another key, and as its `name` the volume that the product shows. */
  rename: {
    isEdit: true,
    weight: (sketch) => when(sketch.isDeployed && storesIn(sketch, ...VOLUMES).length > 0, 5),
    draw: (sketch, dice) => edited(sketch, dice.pick(storesIn(sketch, ...VOLUMES)), 'named'),
    async run(play, project, id) {
      const source = mountOf(project, id)?.source
      if (source?.kind !== 'volume') return false
      const item = (await play.watch.detail(project))?.data.find(({ key }) => key === `volume:${source.key}`)
      const name = item?.places[0]?.place
      return (
        name !== undefined &&
        replace(play, project, id, { source: { ...source, key: `${source.key}x`, name } })
      )
    },
  },
  /** Gives a volume another key and no `name`, and deploys at once. The product must refuse that, or carry the data over. */
  'rename-bare': {
    weight: (sketch) => when(sketch.isDeployed && storesIn(sketch, 'volume').length > 0, 1),
    draw: (sketch, dice) => [dice.pick(storesIn(sketch, 'volume'))],
    run(play, project, id) {
      const source = project.deployed?.mounts.find(({ store }) => store === id)?.source
      if (source?.kind !== 'volume' || mountOf(project, id) === undefined) return false
      replace(play, project, id, { source: { kind: 'volume', key: `${source.key}y` } })
      return deploy(play, project, '')
    },
  },
  /** Takes a volume out of `disposable`. */
  keep: {
    isEdit: true,
    weight: (sketch) => when(sketch.isDeployed && storesIn(sketch, 'disposable').length > 0, 9),
    draw: (sketch, dice) => edited(sketch, dice.pick(storesIn(sketch, 'disposable')), 'volume'),
    run: (play, project, id) =>
      mountOf(project, id)?.isDisposable === true && replace(play, project, id, { isDisposable: false }),
  },
  /** Changes a variable of `web`. */
  revise: {
    isEdit: true,
    weight: ({ isDeployed, isEdited }) => when(isDeployed && !isEdited, 1.5),
    draw(sketch) {
      sketch.isEdited = true
      return []
    },
    run: (play, project) => play.edit(project, { revision: project.file.revision + 1 }),
  },
} satisfies Record<string, ProjectOperation>

/** Chooses data of another project. Without any it chooses an id that does not exist, and the step is skipped. */
export function drawShare(sketch: Sketch, dice: Dice, others: readonly Sketch[]): string[] {
  const paths = others.flatMap((other) => storesIn(other, 'path'))
  const all = [...paths, ...paths, ...others.flatMap((other) => storesIn(other, ...VOLUMES))]
  const id = all.length === 0 ? 'none' : dice.pick(all)
  sketch.isEdited = true
  return [id, dice.pick(paths.includes(id) ? ['rw', 'ro', 'above', 'above'] : ['rw', 'rw', 'ro'])]
}

function edited(sketch: Sketch, id: string, kind: string, ...more: string[]): string[] {
  sketch.isEdited = true
  sketch.mounts.set(id, kind)
  return [id, ...more]
}

function sourceOf({ name }: Project, id: string, kind: string): Source {
  if (kind === 'anonymous') return { kind }
  if (kind === 'folder' || kind === 'adopted') return { kind: 'folder' }
  if (kind.endsWith('external'))
    return { kind: 'volume', key: id, name: `${name}-outer-${id}`, isExternal: true }
  if (kind.endsWith('path')) return { kind: 'path', path: `/srv/${name}-${id}/${INNER}` }
  return { kind: 'volume', key: id, ...(kind === 'named' && { name: `${name}-own-${id}` }) }
}

function mountOf({ file }: Project, id: string): Mount | undefined {
  return file.mounts.find(({ store }) => store === id)
}

function replace(play: Play, project: Project, id: string, change: Partial<Mount>): void {
  const mounts = project.file.mounts.map((mount) => (mount.store === id ? { ...mount, ...change } : mount))
  play.edit(project, { mounts })
}
