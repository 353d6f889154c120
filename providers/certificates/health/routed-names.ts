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

export const NO_ROUTES: RoutedNames = { terminated: new Set(), passed: new Set(), passesOthers: false }

export function routedNames(document: unknown): RoutedNames {
  const terminated = new Set<string>()
  const passed = new Set<string>()
  let passesOthers = false
  for (const section of ['http', 'tcp']) {
    for (const router of Object.values(fieldsOf(fieldsOf(fieldsOf(document)[section]).routers))) {
      const { rule, tls } = fieldsOf(router)
      if (typeof rule !== 'string' || (section === 'tcp' && tls === undefined)) continue
      const { hosts } = scopeOf(rule)
      const passes = fieldsOf(tls).passthrough === true
      passesOthers ||= passes && hosts === null
      for (const host of hosts ?? []) (passes ? passed : terminated).add(host)
    }
  }
  return { terminated, passed, passesOthers }
}

/** Whether a handshake for this name may reach an application in place of Traefik. */
export function isPassed({ terminated, passed, passesOthers }: RoutedNames, name: string): boolean {
  return passed.has(name) || (passesOthers && !terminated.has(name))
}
