/* Reads the three ways in which a new container asks for mounts: `VolumesFrom`, `Binds` and `Mounts`. */

import { normalize } from 'node:path'
import type Docker from 'dockerode'
import type { Config, HostConfig } from './definition.ts'
import type { Engine } from './engine.ts'
import { missingSource } from './mounts.ts'
import { demandKnown, Refusal } from './requests.ts'
import { copyTree, lookAt } from './trees.ts'
import type { Volume } from './volumes.ts'

/** A mount of a container. The API shows the fields that begin with a capital. */
export interface MountPoint {
  readonly Type: string
  /** Of a volume. */
  readonly Name?: string
  readonly Driver?: string
  readonly Source: string
  readonly Destination: string
  readonly RW: boolean
  readonly Propagation: string
  /** A missing source is created when it is mounted. */
  readonly createsSource?: boolean
  /** An empty volume gets what the image has at its place. */
  readonly copies?: boolean
  /** The volume goes with its container, if the caller asks for that. */
  readonly isAnonymous?: boolean
}

/** Returns the mounts of a new container, and creates the volumes that are missing. @throws Refusal */
export function mountPointsOf(engine: Engine, config: Config, hostConfig: HostConfig): MountPoint[] {
  const { VolumesFrom, Binds, Mounts, Tmpfs } = hostConfig
  for (const mount of Mounts ?? []) check(engine, mount)
  const inherited = (VolumesFrom ?? []).flatMap((text: string) => {
    const [name = '', mode] = text.split(':')
    return engine
      .container(name)
      .mountPoints.map((point) => ({ ...point, RW: point.RW && mode !== 'ro', copies: false }))
  })
  const own = [
    ...(Binds ?? []).map((text) => fromBind(engine, text)),
    ...(Mounts ?? []).map((mount) => fromMount(engine, mount)),
  ]
  const twice = own.find(
    (point, at) => own.findIndex(({ Destination }) => Destination === point.Destination) < at,
  )
  if (twice !== undefined) throw new Refusal(400, `Duplicate mount point: ${twice.Destination}`)
  const points = new Map([...inherited, ...own].map((point) => [point.Destination, point]))
  for (const Target of Object.keys(config.Volumes ?? {}).map(clean))
    if (!points.has(Target) && Tmpfs?.[Target] === undefined)
      points.set(Target, fromMount(engine, { Type: 'volume', Source: '', Target }))
  return [...points.values()]
}

/** Fills the empty volumes of a new container from its image, which is unpacked in `root`. @throws Refusal */
export function populate({ host, volumes }: Engine, points: readonly MountPoint[], root: string): void {
  for (const { Name = '', Source, Destination, copies } of points) {
    const original = copies ? lookAt(host.files, root + Destination) : undefined
    if (original === undefined) continue
    using _use = { [Symbol.dispose]: volumes.use(Name) }
    if (host.files.list(Source).length === 0) copyTree(host.files, original, Source)
  }
}

function check({ host }: Engine, mount: Docker.MountSettings): void {
  demandKnown(
    host.world,
    'a mount',
    mount,
    'Type Source Target ReadOnly BindOptions VolumeOptions TmpfsOptions',
  )
  demandKnown(host.world, 'a bind', mount.BindOptions, 'Propagation')
  demandKnown(host.world, 'a volume', mount.VolumeOptions, 'NoCopy Labels DriverConfig')
  if (mount.Type !== 'bind') return
  try {
    if (lookAt(host.files, mount.Source) === undefined) throw missingSource(mount.Source)
  } catch (error) {
    throw Refusal.from(error, 400, 'invalid mount config for type "bind": ')
  }
}

function fromBind({ host, volumes }: Engine, text: string): MountPoint {
  const [source = '', target = '', mode = ''] = text.split(':')
  const options = mode.split(',')
  if (!options.every((option) => /^(|r[ow]|[zZ]|nocopy|r?(shared|slave|private))$/.test(option)))
    host.world.refuse(`the bind ${text}`)
  const common = { Destination: clean(target), RW: !options.includes('ro') }
  if (!source.startsWith('/'))
    return { ...common, ...fieldsOf(volumes.create(source)), copies: !options.includes('nocopy') }
  const Propagation =
    options.find((option) => /shared|slave|private/.test(option)) ?? usualPropagation(source)
  return { ...common, Type: 'bind', Source: clean(source), Propagation, createsSource: true }
}

function fromMount({ volumes }: Engine, mount: Docker.MountSettings): MountPoint {
  const { Type, Source = '', Target, ReadOnly, BindOptions, VolumeOptions } = mount
  const common = { Type, Destination: clean(Target), RW: !ReadOnly }
  if (Type === 'tmpfs') return { ...common, Source: '', Propagation: '' }
  if (Type === 'bind')
    return {
      ...common,
      Source: clean(Source),
      Propagation: BindOptions?.Propagation ?? usualPropagation(Source),
    }
  const volume = volumes.create(Source, VolumeOptions?.Labels, VolumeOptions?.DriverConfig?.Options)
  return { ...common, ...fieldsOf(volume), copies: !VolumeOptions?.NoCopy, isAnonymous: Source === '' }
}

function fieldsOf({ Name, Driver, Mountpoint }: Volume): Omit<MountPoint, 'Destination' | 'RW'> {
  return { Type: 'volume', Name, Driver, Source: Mountpoint, Propagation: '' }
}

/** A bind that overlaps the engine's own folder follows the mounts of the host. */
function usualPropagation(source: string): string {
  return /^\/(var(\/lib(\/docker(\/.*)?)?)?)?$/.test(clean(source)) ? 'rslave' : 'rprivate'
}

function clean(path: string): string {
  return normalize(path).replace(/(?<=.)\/$/, '')
}
