import { compareText } from '../../../runtime/text.ts'
import { tidy } from '../compose/mounts.ts'
import type { DataItem, Version } from '../version.ts'
import type { Storage } from './storage.ts'

/** The items of a version, with the `VOLUME`s of its images that the files do not cover. @throws DockerError, also for a missing image */
export async function itemsOf(
  storage: Storage,
  version: Version,
  signal: AbortSignal,
): Promise<readonly DataItem[]> {
  const items = new Map(version.shape.data.map((item) => [item.key, item]))
  for (const { name, image, mounts = [] } of version.shape.services) {
    const { Config } = await storage.call(signal, (docker, abortSignal) =>
      docker.getImage(version.images[image]?.reference ?? image).inspect({ abortSignal } as object),
    )
    for (const target of Object.keys(Config?.Volumes ?? {}).map((path) => tidy(`/${path}`))) {
      const key = `anonymous:${name}:${target}`
      if (!items.has(key) && !mounts.some((mount) => mount.target === target))
        items.set(key, { key, scope: 'local', services: [name] })
    }
  }
  return [...items.values()].sort((a, b) => compareText(a.key, b.key))
}
