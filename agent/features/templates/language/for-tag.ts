import { evalToken, ForTag, type Token, TypeGuards } from 'liquidjs'
import { demandNumber } from './filters.ts'
import { Missing, UNREAD } from './values.ts'

const MODIFIERS = ['limit', 'offset', 'reversed']

/** Liquid would ignore a filter or a misspelt word, and take what is missing for an empty list or for 0. */
export class StrictForTag extends ForTag {
  constructor(...args: ConstructorParameters<typeof ForTag>) {
    super(...args)
    if (!this.tokenizer.end() || Object.keys(this.hash.hash).some((word) => !MODIFIERS.includes(word)))
      throw new Error(
        '`for` takes no filter, only limit, offset and reversed; make the list with `assign` first',
      )
  }

  override *render(...[context, emitter]: Parameters<ForTag['render']>): ReturnType<ForTag['render']> {
    const { collection } = this
    const list: unknown = TypeGuards.isPropertyAccessToken(collection)
      ? yield evalToken(collection, context)
      : null
    if (list instanceof Missing && list !== UNREAD) list.fail()
    const { limit, offset } = this.hash.hash
    const bounds: (Token | undefined)[] = TypeGuards.isRangeToken(collection)
      ? [collection.lhs, collection.rhs]
      : []
    for (const token of [...bounds, limit, offset])
      if (token !== undefined && token.getText() !== 'continue') demandNumber(yield evalToken(token, context))
    yield* super.render(context, emitter)
  }
}
