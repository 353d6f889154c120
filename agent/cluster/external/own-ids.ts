import type { Logger } from 'pino'
import type { ConsensusClient, KvEntry, StateView } from '../../../consensus/client.ts'
import { isConsensusError } from '../../../consensus/errors.ts'
import { CatalogError } from '../../../discovery/catalog/errors.ts'
import type { Catalog, LocalCatalog } from '../../../discovery/catalog/types.ts'
import { coarseTimers } from '../../../runtime/coarse-timers.ts'
import { fixedRateLoop, type Loop } from '../../../runtime/loop.ts'
import { parseExternalKey, partPrefix } from './keys.ts'
import { decodeService, type ExternalService } from './values.ts'

/** Changes start a round at once. The interval only repeats what failed. */
const EVERY_MS = 2000
const TIMEOUT_MS = 2000

interface OwnIdsCollaborators {
  readonly client: Pick<ConsensusClient, 'read' | 'propose' | 'watch'>
  readonly catalog: Pick<Catalog, 'onChange'>
  readonly local: Pick<LocalCatalog, 'record' | 'putService' | 'flush'>
  readonly log: Logger
}

/**
 * Takes back what is declared under the ids of this agent's own services and checks, because it would appear when they are
 * deregistered. A service with `enableTagOverride` takes the declared tags first: only its own agent may write them to its record.
 */
export class OwnIds {
  readonly #with: OwnIdsCollaborators
  readonly #loop: Loop
  /** Modify indexes by key, so that a deletion that is repeated does not set the tags again over a newer registration. */
  readonly #taken = new Map<string, number>()

  constructor(collaborators: OwnIdsCollaborators) {
    this.#with = collaborators
    this.#loop = fixedRateLoop(EVERY_MS, {
      timers: coarseTimers,
      step: (signal) => this.#round(signal),
      watch: (wake) => this.#watch(wake),
      failed: (err) =>
        collaborators.log.error(
          { err },
          'looking for external registrations under the ids of this agent failed',
        ),
    })
  }

  async start(): Promise<void> {
    this.#loop.start()
  }

  stop(): Promise<void> {
    return this.#loop.stop()
  }

  #watch(wake: () => void): readonly (() => void)[] {
    const { client, catalog, local } = this.#with
    const { name } = local.record()
    return [
      client.watch({ kind: 'prefix', prefix: partPrefix('service', name) }, wake),
      catalog.onChange({ kind: 'node', name }, wake),
    ]
  }

  async #round(signal: AbortSignal): Promise<void> {
    const { client, local, log } = this.#with
    const options = { timeoutMs: TIMEOUT_MS, signal }
    try {
      while (!signal.aborted && this.#due((await client.read('stale')).view).length > 0) {
        // After a start, the copy of this node may hold tags that it has taken long ago.
        const due = this.#due((await client.read('default', options)).view)
        for (const entry of due) this.#takeTags(entry)
        await local.flush()
        for (const { key, modifyIndex: index } of due) {
          const operations = [{ verb: 'delete-cas', key, index }] as const
          const { transaction } = await client.propose({ type: 'kv.txn', operations }, options)
          if (transaction === undefined) return
        }
      }
      this.#taken.clear()
    } catch (err) {
      if (!isConsensusError(err) && !signal.aborted) throw err
      log.debug(
        { err },
        'an external registration under an id of this agent could not be removed; trying again',
      )
    }
  }

  #due(view: StateView): readonly KvEntry[] {
    const { name, services, checks } = this.#with.local.record()
    return [
      ...view
        .kvList(partPrefix('service', name))
        .filter((entry) => services.has(idOf(entry)) || serviceOf(entry)?.tagsOnly),
      ...view.kvList(partPrefix('check', name)).filter((entry) => checks.has(idOf(entry))),
    ]
  }

  #takeTags(entry: KvEntry): void {
    if (this.#taken.get(entry.key) === entry.modifyIndex) return
    this.#taken.set(entry.key, entry.modifyIndex)
    const { local, log } = this.#with
    const own = local.record().services.get(idOf(entry))
    const declared = serviceOf(entry)
    if (declared === null || !own?.enableTagOverride) return
    try {
      local.putService({ ...own, tags: declared.tags, registeredTags: own.registeredTags ?? own.tags })
    } catch (err) {
      if (!(err instanceof CatalogError)) throw err
      log.warn({ err, service: own.id }, 'the tags that were set through the catalog are not taken')
    }
  }
}

function idOf({ key }: KvEntry): string {
  const about = parseExternalKey(key)
  return about === null || about.kind === 'node' ? '' : about.id
}

function serviceOf({ value }: KvEntry): ExternalService | null {
  try {
    return decodeService(value)
  } catch {
    // It is a check, or a damaged value, which `ExternalNodes` reports.
    return null
  }
}
