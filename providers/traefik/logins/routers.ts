import { Collector } from '../../../runtime/immutable-map.ts'
import { byPrecedence, PROJECT } from '../document/merge.ts'
import type { Contribution } from '../instance/contribution.ts'
import { type DocumentPart, perPart } from '../parts/part.ts'
import type { Declared } from '../syntax/declared.ts'
import { type JsonObject, objectAt } from '../syntax/json.ts'

/** An HTTP or TCP router of the document, with the labels that it comes from. */
export interface DocumentRouter {
  readonly section: 'http' | 'tcp'
  readonly name: string
  readonly value: JsonObject
  /** The router as those labels declare it. */
  readonly origin: Declared
  readonly from: Contribution
}

/** Collects the routers from the parts of a document. */
export const ROUTERS = new Collector(perPart(routersIn))

/** Lists the HTTP and TCP routers of one part of the document. */
export function routersIn({ contributions, document }: DocumentPart): readonly DocumentRouter[] {
  const origins = new Map<string, Pick<DocumentRouter, 'origin' | 'from'>>()
  for (const from of contributions.toSorted(byPrecedence))
    for (const origin of from.declared) origins.getOrInsert(origin.key, { origin, from })
  return (['http', 'tcp'] as const).flatMap((section) =>
    Object.keys(objectAt(document, section, 'routers')).flatMap((name) => {
      const declared = origins.get(`${section}.routers.${originName(name)}`)
      return declared
        ? { section, name, value: objectAt(document, section, 'routers', name), ...declared }
        : []
    }),
  )
}

/** Returns the name that labels give to a derived object, such as `web` for the router `web.on.n1`. */
export function originName(name: string): string {
  return name.split('.', 1)[0] ?? ''
}

/** Returns the project of an instance, or else its service. */
export function ownerOf(from: Contribution): string {
  return from.labels.get(PROJECT) ?? from.instance.service.name
}
