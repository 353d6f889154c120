import type { Certificate } from '../../../../providers/certificates/certificate.ts'
import type { CertificateStore } from '../../../../providers/certificates/store.ts'
import type { Host } from '../../../contract/host.ts'

/** A change of more certificates than this is one event, so that an import does not push the rest out of the timeline. */
const EVENTS_MAX = 3

/** Adds an event for each certificate that is stored or removed. What a node reads as it starts is no news. */
export function announceChanges(
  { events, readiness }: Pick<Host, 'events'> & { readonly readiness: Pick<Host['readiness'], 'synced'> },
  store: CertificateStore,
): void {
  let known: ReadonlyMap<string, Certificate> = new Map()
  const announce = (
    type: 'certificate-stored' | 'certificate-removed',
    all: readonly Certificate[],
  ): void => {
    const more = all.length > EVENTS_MAX ? all.length - 1 : 0
    for (const { id, fingerprint, notAfter, directory } of more > 0 ? all.slice(0, 1) : all) {
      const source = directory === null ? 'imported' : 'ordered'
      events.add(type, { id, fingerprint, notAfter: new Date(notAfter).toISOString(), source, more })
    }
  }
  store.onChange(() => {
    const before = known
    known = new Map(store.certificates)
    if (!readiness.synced() || !store.isKnown) return
    const locked = new Set(store.locked)
    announce(
      'certificate-stored',
      [...known.values()].filter(({ id, fingerprint }) => before.get(id)?.fingerprint !== fingerprint),
    )
    announce(
      'certificate-removed',
      [...before.values()].filter(({ id }) => !known.has(id) && !locked.has(id)),
    )
  })
}
