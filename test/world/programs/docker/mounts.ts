import { basename, dirname, join, relative } from 'node:path'
import { isWithin } from '../../../../providers/helpers/mounts.ts'
import type { Inode } from '../../kernel/file-system.ts'
import { Files, type Mounts } from '../../kernel/files.ts'
import type { Host } from '../../kernel/host.ts'
import { mountTable } from '../../kernel/mount-table.ts'
import type { Container } from './container.ts'
import type { Engine } from './engine.ts'
import { Refusal } from './requests.ts'
import { lookAt, makeFolders, writeFile } from './trees.ts'

const TMPFS_BYTES = 2 ** 30

/** One mount of a container. */
export interface Mount {
  /** The path on the host, without links; empty for a tmpfs. */
  readonly source: string
  readonly target: string
  readonly root: Inode
  readonly propagation: string
  isReadOnly: boolean
}

/** The mount namespace of a container. A bind shows the mounts of the host as they were at the start, unless it propagates them. */
export class ContainerMounts implements Mounts {
  readonly root: Inode
  /** The files as the container's root sees them. */
  readonly files: Files
  /** The first is that of `/`. */
  readonly list: [Mount, ...Mount[]]
  readonly #host: Host
  readonly #atStart: Host['mounted']
  readonly #own = new Map<Inode, Inode>()

  constructor(host: Host, folder: string) {
    this.#host = host
    this.#atStart = new Map(host.mounted)
    this.root = host.files.find(folder, 'stat')
    this.files = new Files(this, host.files.user)
    this.list = [{ source: folder, target: '/', root: this.root, propagation: '', isReadOnly: false }]
  }

  on(point: Inode): Inode | undefined {
    const own = this.#own.get(point)
    const [now, then] = [this.#host.mounted.get(point), this.#atStart.get(point)]
    if (own !== undefined || now === then) return own ?? now?.root
    const path = (now ?? then)?.path ?? ''
    const follows = this.list.some(
      ({ source, propagation }) => /slave|shared/.test(propagation) && isWithin(path, source),
    )
    return (follows ? now : then)?.root
  }

  at(path: string): Mount {
    return this.list.findLast(({ target }) => isWithin(path, target)) ?? this.list[0]
  }

  /** Where a path of the container lies on the host. */
  hostPathOf(path: string): string {
    const real = this.files.realPath(path)
    const { source, target } = this.at(real)
    return join(source, relative(target, real))
  }

  /** Mounts an inode, and first makes its mount point. */
  add(mount: Mount): void {
    const { files } = this
    const { root } = mount
    makeFolders(files, root.kind === 'directory' ? mount.target : dirname(mount.target))
    const covered = lookAt(files, mount.target) ?? writeFile(files, mount.target, Buffer.alloc(0))
    if ((covered.kind === 'directory') !== (root.kind === 'directory'))
      throw new Refusal(
        400,
        `error mounting "${mount.source}" to rootfs at "${mount.target}": not a directory`,
      )
    const target = files.realPath(mount.target)
    this.#own.set(files.find(dirname(target), 'mount').entries.get(basename(target)) as Inode, root)
    this.list.push({ ...mount, target })
  }

  /** The text of /proc/self/mountinfo. */
  table(): string {
    const inherited = [...this.#host.mounted, ...this.#atStart].flatMap(([point, { path, root, origin }]) =>
      this.list
        .filter(
          ({ source }) =>
            this.on(point) === root && source !== '' && source !== path && isWithin(path, source),
        )
        .map(({ source, target }) => ({
          origin,
          target: join(target, relative(source, path)),
          root,
          isReadOnly: false,
          propagation: '',
        })),
    )
    // Linux would show the new name of a source that was renamed. The product only looks for a change.
    const own = this.list.map(({ source, ...mount }) => {
      const isThere = source === '' || lookAt(this.#host.files, source) === mount.root
      const path = isThere ? source || '/' : `${source}//deleted`
      return { ...mount, origin: `0:${mount.root.fileSystem.device} ${path}` }
    })
    const rows = [...own, ...inherited].map(({ origin, target, root, isReadOnly, propagation }) => {
      const { type, device } = root.fileSystem
      const peers = /shared/.test(propagation) ? ' shared:1' : /slave/.test(propagation) ? ' master:1' : ''
      return {
        origin,
        point: target,
        rest: `${isReadOnly ? 'ro' : 'rw'}${peers} - ${type} /dev/vda${device} rw`,
      }
    })
    return mountTable([...new Map(rows.map((row) => [JSON.stringify(row), row])).values()])
  }
}

/**
 * Puts together the files of a container: for a start, or without /proc and tmpfs for the calls on archives.
 * @param undo gets what ends the use of its volumes
 * @throws Refusal
 */
export function mountAll(
  engine: Engine,
  container: Container,
  undo: DisposableStack,
  isStart: boolean,
): ContainerMounts {
  const { host } = engine
  const bind = (path: string, target: string, isReadOnly = false, propagation = ''): Mount => {
    const source = host.files.realPath(path)
    return { source, target, root: host.files.find(source, 'stat'), isReadOnly, propagation }
  }
  const all = container.mountPoints.flatMap(
    ({ Type, Name, Source, Destination, RW, Propagation, createsSource }) => {
      if (Type === 'tmpfs') return []
      if (Name !== undefined) undo.defer(engine.volumes.use(Name))
      else if (createsSource) makeFolders(host.files, Source)
      else if (lookAt(host.files, Source) === undefined) throw missingSource(Source)
      return bind(Source, Destination, !RW, Propagation)
    },
  )
  const isReadOnly = container.hostConfig.ReadonlyRootfs === true
  const own = ['hostname', 'hosts', 'resolv.conf'].map((name) =>
    bind(`${container.folder}/${name}`, `/etc/${name}`, isReadOnly),
  )
  if (isStart) {
    own.push(bind('/proc', '/proc'), bind('/dev', '/dev'), bind('/sys', '/sys', true))
    const inMemory = container.mountPoints.flatMap(({ Type, Destination }) =>
      Type === 'tmpfs' ? Destination : [],
    )
    for (const target of [...inMemory, ...Object.keys(container.hostConfig.Tmpfs ?? {})]) {
      const root = Object.assign(host.newFileSystem('tmpfs', TMPFS_BYTES).root, { mode: 0o1777 })
      own.push({ source: '', target, root, isReadOnly: false, propagation: '' })
    }
  }
  const mounts = new ContainerMounts(host, `${container.folder}/root`)
  const depthOf = ({ target }: Mount): number => target.split('/').length
  for (const mount of [...own, ...all].sort((a, b) => depthOf(a) - depthOf(b))) mounts.add(mount)
  if (isStart) {
    const root = Object.assign(host.disk.newInode('file', 0o444), { generate: () => mounts.table() })
    mounts.add({ source: '', target: '/proc/self/mountinfo', root, isReadOnly: true, propagation: '' })
    makeFolders(mounts.files, container.config.WorkingDir || '/')
  }
  mounts.list[0].isReadOnly = isReadOnly
  return mounts
}

/** The refusal of a bind in `Mounts` whose source is missing. */
export function missingSource(path: string): Refusal {
  return new Refusal(400, `invalid mount config for type "bind": bind source path does not exist: ${path}`)
}
