import { CodedError } from '../../../../runtime/errors.ts'

/** A mistake in a template, or something that it needs and does not get. The message begins with `FILE:LINE:COLUMN: `. */
export class TemplateError extends CodedError<'TPL_MISTAKE'> {
  override name = 'TemplateError'
  /** `FILE:LINE:COLUMN`, or only the file. */
  readonly place: string
  /** False if the message is made of fixed words. */
  readonly mayQuoteData: boolean

  constructor(place: string, what: string, mayQuoteData = true) {
    super('TPL_MISTAKE', `${place}: ${what}`)
    this.place = place
    this.mayQuoteData = mayQuoteData
  }
}

/** Thrown while rendering, with a message that has nothing of the data in it. */
export class Unprintable extends Error {}
