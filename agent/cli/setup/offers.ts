import { JoinError, refusal } from '../../cluster/joining/errors.ts'
import type { SetupChoices, SetupFlag } from '../../contract/setup.ts'
import type { Dialogue } from './dialogue.ts'

/** A flag with the question that offers it. */
export interface Offer {
  readonly flag: SetupFlag
  readonly question: string
}

/**
 * Asks for each offer, and again for an answer that is unclear or that `check` refuses. An empty line declines.
 * @throws JoinError if the input ends
 */
export async function askOffers(
  offers: readonly Offer[],
  dialogue: Dialogue,
  check: (choices: SetupChoices) => Promise<unknown>,
): Promise<SetupChoices> {
  let choices: SetupChoices = {}
  for (const { flag, question } of offers) {
    const isSwitch = flag.value === undefined
    const prompt = `${question} ${isSwitch ? '[y/N]' : '[empty for none]'}`
    for (let lines = [prompt]; ; ) {
      const answer = await dialogue.ask(lines)
      if (answer === null) throw refusal('the input has ended, and nothing was changed')
      if (/^(no?)?$/i.test(answer)) break
      try {
        if (isSwitch && !/^y(es)?$/i.test(answer)) throw refusal('type y or n')
        const wanted: SetupChoices = { ...choices, [flag.name]: isSwitch || answer }
        await check(wanted)
        choices = wanted
        break
      } catch (error) {
        if (!(error instanceof JoinError)) throw error
        lines = [`That does not work: ${error.message}.`, prompt]
      }
    }
  }
  return choices
}
