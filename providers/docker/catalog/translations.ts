import { networkInterfaces } from 'node:os'
import { isDeepStrictEqual } from 'node:util'
import { byName } from '../../../runtime/text.ts'
import type { Container } from '../engine/container.ts'
import { type CalledPorts, wishesWithCalls } from './called.ts'
import { type TranslateOptions, type Translation, translate } from './translate.ts'

/** The settings on which the translations of all containers depend. */
export interface TranslationSettings extends Omit<TranslateOptions, 'lookUp' | 'ownAddresses'> {
  readonly called: CalledPorts
}

/**
 * Translates the containers of an engine, and keeps each result until its container is inspected again or a setting changes.
 * A deploy causes several events for each container, so translating all containers at each event would cost the square of their number.
 */
export class Translations {
  #known = new WeakMap<Container, Translation>()
  #settings: TranslationSettings | null = null

  /** Returns the translations in the order of the containers' names. An unchanged container gets the same object as before. */
  of(containers: ReadonlyMap<string, Container>, settings: TranslationSettings): Translation[] {
    if (!isDeepStrictEqual(settings, this.#settings)) this.#known = new WeakMap()
    this.#settings = settings
    let addresses: ReadonlySet<string> | undefined
    // A translation that has asked for another container or for the host's addresses is not kept, because they change without it.
    let hasAsked = false
    const options: TranslateOptions = {
      ...settings,
      get ownAddresses() {
        hasAsked = true
        addresses ??= ownAddresses()
        return addresses
      },
      lookUp(id) {
        hasAsked = true
        return containers.get(id)
      },
    }
    const translateAnew = (container: Container): Translation => {
      hasAsked = false
      const wishes = wishesWithCalls(container, settings.called, settings.exposeByDefault)
      const translation = translate(container, options, wishes)
      if (!hasAsked) this.#known.set(container, translation)
      return translation
    }
    return [...containers.values()].sort(byName).map((each) => this.#known.get(each) ?? translateAnew(each))
  }
}

function ownAddresses(): ReadonlySet<string> {
  return new Set(
    Object.values(networkInterfaces()).flatMap((each = []) => each.map(({ address }) => address)),
  )
}
