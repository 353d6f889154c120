import type { Problem, Wish, ZonePolicy } from './desired.ts'
import { ancestry } from './names.ts'

/**
 * The proxied names that Cloudflare's Universal SSL does not cover: it ends one level below the apex. They stay proxied, because the
 * zone may have another certificate, and a plain record would reveal the address.
 */
export function uncertifiedNames(
  wishes: readonly Wish[],
  { zone, proxiedByName }: ZonePolicy,
): readonly Problem[] {
  const message =
    "Cloudflare's free certificate does not cover a name this deep, so clients may get a TLS error; " +
    'set it to false in providers.cloudflare.proxied_by_name, or to true if you have a certificate for it'
  return wishes
    .filter(({ name, sets }) => sets.some(({ proxied }) => proxied) && ancestry(name).indexOf(zone) > 1)
    .filter(({ name }) => proxiedByName[name] !== true)
    .map(({ name }) => ({ name, message }))
}
