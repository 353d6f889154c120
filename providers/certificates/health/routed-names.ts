import { fieldsOf } from '../../../runtime/json.ts'
import { scopeOf } from '../../traefik/rules/scope.ts'

/** The host names in the routers of Traefik's document. */
export interface RoutedNames {
  /** Those for which Traefik shows a certificate. A router without `tls` counts, because its entry point may turn TLS on. */
  readonly terminated: ReadonlySet<string>
  /** Those whose connections Traefik passes through, so that the application shows its own certificate. */
  readonly passed: ReadonlySet<string>
  /** A router passes through names that cannot be listed, as with `HostSNI(*)`. */
  readonly passesOthers: boolean
}

/** What one router adds to them. */
interface Route {
  /** Null if they cannot be listed. */
  readonly hosts: Iterable<string> | null
  readonly passes: boolean
}

export function routesIn(document: unknown): readonly Route[] {
  return ['http', 'tcp'].flatMap((section) =>
    Object.values(fieldsOf(fieldsOf(fieldsOf(document)[section]).routers)).flatMap((router) => {
      const { rule, tls } = fieldsOf(router)
      if (typeof rule !== 'string' || (section === 'tcp' && tls === undefined)) return []
      return { hosts: scopeOf(rule).hosts, passes: fieldsOf(tls).passthrough === true }
    }),
  )
}

export function routedNames(routes: readonly Route[]): RoutedNames {
  const terminated = new Set<string>()
  const passed = new Set<string>()
  let passesOthers = false
  for (const { hosts, passes } of routes) {
    passesOthers ||= passes && hosts === null
    for (const host of hosts ?? []) (passes ? passed : terminated).add(host)
  }
  return { terminated, passed, passesOthers }
}

/** Whether a handshake for this name may reach an application in place of Traefik. */
export function isPassed({ terminated, passed, passesOthers }: RoutedNames, name: string): boolean {
  return passed.has(name) || (passesOthers && !terminated.has(name))
}
