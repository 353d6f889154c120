import { readOrEmpty } from '../../../runtime/read.ts'

/** The fields of the engine's `/info` that tell where it stores things. */
export interface StorageInfo {
  readonly DockerRootDir: string
  readonly DriverStatus?: readonly (readonly string[])[] | null
  /** Since Docker 27. */
  readonly Containerd?: { readonly Address?: string } | null
}

const CONTAINERD_ROOT = '/var/lib/containerd'

/**
 * Returns the folders in which the engine needs room to create a container. With the containerd image store, which is the default of a
 * new Docker 29, images and containers are stored by the system's containerd, whatever `data-root` says.
 * @param containerdConfig returns the text of containerd's configuration
 */
export function storageFoldersOf(
  { DockerRootDir, DriverStatus, Containerd }: StorageInfo,
  containerdConfig = (): string => readOrEmpty('/etc/containerd/config.toml'),
): readonly string[] {
  const hasSnapshotter = DriverStatus?.some(([, value]) => value?.startsWith('io.containerd.snapshotter.'))
  // A containerd that Docker has started itself has its socket in Docker's own folder, and its files below `data-root`.
  const isOfSystem = /^(\/var)?\/run\/containerd\//.test(Containerd?.Address ?? '/run/containerd/')
  if (!hasSnapshotter || !isOfSystem) return [DockerRootDir]
  // Plugins have a key `root` too, but only within their tables.
  const [topLevel = ''] = containerdConfig().split(/^\s*\[/m)
  return [DockerRootDir, /^\s*root\s*=\s*["'](\/[^"']*)["']/m.exec(topLevel)?.[1] ?? CONTAINERD_ROOT]
}
