import type Docker from 'dockerode'

/** A Docker volume, or a file or folder of the host. */
export type HostPlace = { readonly volume: string } | { readonly path: string }

/**
 * Where a helper mounts the folder of its socket and the root of the host, if it needs them. Do not change these paths: the engine may
 * start an old container with the program of a newer release.
 */
export const HELPER_PATHS = { socket: '/helper/socket', host: '/helper/host' } as const

/** Returns the mount that shows a place of the host at the path `Target` of a helper. */
export function mountOf(place: HostPlace, Target: string, ReadOnly = false): Docker.MountSettings {
  if ('path' in place) return { Type: 'bind', Source: place.path, Target, ReadOnly }
  const VolumeOptions = { NoCopy: true } as NonNullable<Docker.MountSettings['VolumeOptions']>
  return { Type: 'volume', Source: place.volume, Target, ReadOnly, VolumeOptions }
}

/** Tells whether a normalized path is the folder itself or lies below it. */
export function isWithin(path: string, folder: string): boolean {
  return folder === '/' || `${path}/`.startsWith(`${folder}/`)
}
