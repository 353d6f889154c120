import type { ServiceInstance } from './types.ts'

/** What can carry a wish: a container has labels, and other services have tags `key=value`. */
export type Wisher = Pick<ServiceInstance, 'labels' | 'tags'>

/** Lists the `key=value` tags of a service and then its labels as trimmed pairs, with keys in lower case. A key may repeat. */
export function wishEntries({ labels = {}, tags }: Wisher): readonly (readonly [string, string])[] {
  const ofTags = tags.flatMap((tag): [string, string][] => {
    const at = tag.indexOf('=')
    return at > 0 ? [[tag.slice(0, at), tag.slice(at + 1)]] : []
  })
  return [...ofTags, ...Object.entries(labels)].map(([key, value]) => [
    key.trim().toLowerCase(),
    value.trim(),
  ])
}

/** Returns the {@link wishEntries} of a service by key. A label overrides a tag. */
export function wishesOf(service: Wisher): ReadonlyMap<string, string> {
  return new Map(wishEntries(service))
}

/** The value of one of the {@link wishesOf}, such as `constellation.any`. */
export function wishOf(service: Wisher, key: string): string | undefined {
  return wishesOf(service).get(key)
}
