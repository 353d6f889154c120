import { Context, Drop, toValue } from 'liquidjs'
import { isMap } from './scope.ts'
import { Collection, Escaped, Missing, Placeholder, UNREAD } from './values.ts'

/** The state of one rendering. It looks names up in collections, and shows nothing of JavaScript's own objects. */
export class RenderContext extends Context {
  /** `exact`: the values of the keys and secrets that have been read, and what filters have made of them. */
  found = { exact: new Set<unknown>(), hasUnread: false }

  override readProperty(...[object, key]: Parameters<Context['readProperty']>): unknown {
    // Liquid looks at the clock only between tags, and one filter can loop for long.
    this.renderLimit.check()
    if (object === UNREAD || object instanceof Placeholder) return object
    if (object instanceof Missing) object.fail()

    const name: unknown = toValue(key)
    if (object instanceof Collection) return this.#lookUp(object, name)
    if (object instanceof Escaped) return super.readProperty(object.valueOf() as unknown as object, key)
    // Liquid lets templates see what a Drop, such as `forloop`, inherits.
    if (object instanceof Drop && String(name) in Drop.prototype) return undefined
    // Liquid would make up an empty value for a field of nothing.
    if (object === null) return undefined
    if (!isMap(object) || Object.hasOwn(object, String(name))) return super.readProperty(object, key)
    return new Missing(
      `there is no ${JSON.stringify(name)} here; test for it with \`if\`, or use \`| default: …\``,
    )
  }

  override spawn(scope = {}): Context {
    const child = new RenderContext(scope, this.opts, { sync: true }, this)
    child.found = this.found
    return child
  }

  #lookUp(collection: Collection, name: unknown): unknown {
    if (typeof name === 'string' || typeof name === 'number') {
      const one = collection.one(String(name))
      this.found.hasUnread ||= one === UNREAD
      return one
    }
    // Liquid has turned what stood in the brackets into nil.
    if (this.found.hasUnread) return UNREAD
    throw new Error('the name in the brackets is missing, or is no text')
  }
}
