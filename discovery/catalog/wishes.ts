import type { ServiceInstance } from './types.ts'

/** What can carry a wish: a container has labels, and other services have tags `key=value`. */
export type Wisher = Pick<ServiceInstance, 'labels' | 'tags'>

/** The labels of a service and its tags `key=value`, with trimmed keys in lower case. A label wins over a tag. */
export function wishesOf({ labels = {}, tags }: Wisher): ReadonlyMap<string, string> {
  const ofTags = tags.flatMap((tag): [string, string][] => {
    const at = tag.indexOf('=')
    return at > 0 ? [[tag.slice(0, at), tag.slice(at + 1)]] : []
  })
  return new Map(
    [...ofTags, ...Object.entries(labels)].map(([key, value]) => [key.trim().toLowerCase(), value.trim()]),
  )
}

/** The value of one of the {@link wishesOf}, such as `constellation.any`. */
export function wishOf(service: Wisher, key: string): string | undefined {
  return wishesOf(service).get(key)
}
