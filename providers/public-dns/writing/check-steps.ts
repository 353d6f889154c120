import { messageOf } from '../../../runtime/errors.ts'
import { DnsWriterError } from '../errors.ts'
import type { CheckStep } from '../writer.ts'

type Step = CheckStep['step']

const STEPS = ['server', 'credentials', 'clock', 'zone', 'read', 'write'] as const
const placeOf = (step: Step): number => (STEPS as readonly Step[]).indexOf(step)

/** A failure that a person has to mend, with the step of `dns check` that it belongs to. */
export class Denial extends DnsWriterError {
  readonly step: Step

  constructor(step: Step, message: string) {
    super('DNS_DENIED', message)
    this.step = step
  }
}

/** Tries one step and says what it found. A text instead of a function says why the step does not apply. */
type Trial = string | (() => Promise<string>)

/**
 * Runs the steps of a check in order. One request often tries several steps, so a trial that is denied at a later step has passed
 * its own. A failure skips the remaining steps, except that the right to write does not depend on the right to read.
 */
export async function runCheck(
  trials: Readonly<Record<(typeof STEPS)[number], Trial>>,
): Promise<readonly CheckStep[]> {
  const results: CheckStep[] = []
  for (const step of STEPS) {
    const trial = trials[step]
    const failed = results.find((each) => each.result === 'failed' && each.step !== 'read')
    if (typeof trial === 'string') results.push({ step, result: 'skipped', detail: trial })
    else if (failed !== undefined)
      results.push({ step, result: 'skipped', detail: `the step "${failed.step}" failed` })
    else results.push(await runTrial(step, trial))
  }
  return results
}

async function runTrial(step: Step, trial: () => Promise<string>): Promise<CheckStep> {
  try {
    return { step, result: 'ok', detail: await trial() }
  } catch (error) {
    if (error instanceof Denial && placeOf(error.step) > placeOf(step)) {
      return { step, result: 'ok', detail: 'the service answers and does not object to this' }
    }
    return { step, result: 'failed', detail: messageOf(error) }
  }
}
