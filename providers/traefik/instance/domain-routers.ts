import { scopeOf } from '../rules/scope.ts'
import { childObject, type JsonObject, newObject, objectAt, textsOf } from '../syntax/json.ts'
import { OWN_RESOLVER } from '../targets/own-objects.ts'

/** Whether the cluster has a certificate for a host name, and whether it orders one for a router that asks. */
export interface CertificateState {
  readonly isHeld: boolean
  readonly isOrdered: boolean
}

/** What the document knows about the certificates of the cluster. */
export interface CertificateOptions {
  /** The certificate resolvers that the cluster stands in for. Default none. */
  readonly resolvers?: readonly string[]
  /** `of` gives the same answers for as long as `revision` is the same. */
  readonly certificates?: { readonly revision: number; readonly of: (name: string) => CertificateState }
}

/**
 * Gives the routers of `deploy --domain` the HTTPS that the cluster can offer now, so that they follow certificates without a deploy.
 * Plain HTTP is redirected only once there is a certificate, because visitors would get a warning before that.
 * @param section the completed section `http` of an instance, which is changed
 */
export function addHttps(section: JsonObject, names: readonly string[], options: CertificateOptions): void {
  const routers = childObject(section, 'routers')
  for (const name of names) {
    const { tls, ...router } = objectAt(routers, name)
    const rule = String(router.rule)
    const [host] = scopeOf(rule).hosts ?? []
    if (host === undefined) continue
    const { isHeld, isOrdered } = options.certificates?.of(host) ?? {}
    if (!isHeld && !isOrdered && tls === undefined) continue
    const secure = objectOf({ ...(isOrdered && { certResolver: OWN_RESOLVER }), ...objectAt(tls) })
    routers[name] = objectOf({ ...router, tls: secure })
    // An entry point with TLS also serves the plain router, which must yield there.
    const plain = objectOf({ ...router, priority: rule.length - 1 })
    routers[`${name}-http`] = plain
    // The certificates of a resolver of Traefik's own cannot be seen from here.
    const isForeign = ![OWN_RESOLVER, ...(options.resolvers ?? [])].includes(String(secure.certResolver))
    if (!isHeld && !isForeign) continue
    plain.middlewares = [`${name}-https`, ...textsOf(router.middlewares)]
    childObject(section, 'middlewares')[`${name}-https`] = objectOf({
      redirectScheme: objectOf({ scheme: 'https', permanent: true }),
    })
  }
}

function objectOf(fields: JsonObject): JsonObject {
  return Object.assign(newObject(), fields)
}
