import { CORDON_PREFIX, keyToText, textToKey } from '../state/keys.ts'
import type { Command, StateView } from '../state/types.ts'

/** The flags of the cordon that a host gives itself while it shuts down. Reboots and drills use 1 and 2, and operators 0. */
export const CORDON_BY_SHUTDOWN = 3n

/**
 * The command that cordons or drains a node. The name is stored for people who read the key.
 * @param exempt names of the services that go on receiving traffic there; an agent before 0.3.0 exempts none
 */
export function cordonCommand(
  id: string,
  name: string,
  drain: boolean,
  exempt: readonly string[] = [],
): Extract<Command, { type: 'kv.set' }> {
  const cordon = { name, ...(drain && { drain }), ...(exempt.length > 0 && { exempt }) }
  const value = new TextEncoder().encode(JSON.stringify(cordon))
  return { type: 'kv.set', key: textToKey(CORDON_PREFIX + id), value, flags: 0n }
}

/** The command that lifts the cordon of a node and ends its drain. */
export function uncordonCommand(id: string): Extract<Command, { type: 'kv.delete' }> {
  return { type: 'kv.delete', key: textToKey(CORDON_PREFIX + id) }
}

/** Ids of the cordoned nodes in this state, sorted. */
export function cordonedNodes(view: Pick<StateView, 'kvList'>): string[] {
  return view.kvList(textToKey(CORDON_PREFIX)).map(({ key }) => keyToText(key).slice(CORDON_PREFIX.length))
}

/** Ids of the cordoned nodes that are also drained. */
export function drainingNodes(view: Pick<StateView, 'kvList'>): string[] {
  return view
    .kvList(textToKey(CORDON_PREFIX))
    .filter(({ value }) => decode(value).drain === true)
    .map(({ key }) => keyToText(key).slice(CORDON_PREFIX.length))
}

/** Ids of the nodes whose cordon is that of a shutdown. */
export function cordonedByShutdown(view: Pick<StateView, 'kvList'>): string[] {
  return cordonedNodes({
    kvList: (prefix) => view.kvList(prefix).filter(({ flags }) => flags === CORDON_BY_SHUTDOWN),
  })
}

/** The names of the services that each cordon exempts, by the id of its node. */
export function cordonExemptions(view: Pick<StateView, 'kvList'>): Map<string, readonly string[]> {
  return new Map(
    view.kvList(textToKey(CORDON_PREFIX)).map(({ key, value }) => {
      const { exempt } = decode(value)
      return [keyToText(key).slice(CORDON_PREFIX.length), Array.isArray(exempt) ? exempt : []]
    }),
  )
}

/** Any other value, written by hand, is a cordon without a drain. */
function decode(value: Uint8Array): { readonly drain?: unknown; readonly exempt?: unknown } {
  try {
    return Object(JSON.parse(new TextDecoder().decode(value)))
  } catch {
    return {}
  }
}
