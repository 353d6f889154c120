import { messageOf } from '../../../runtime/errors.ts'
import { challengeNameOf } from '../plan/challenge-names.ts'
import type { CheckStep, DnsWriter } from '../writer.ts'
import { isWritableName } from '../writing/obstacles.ts'

/** Why a zone behind such a plugin takes no challenge. */
export const NO_TEXTS = 'the DNS service has no TXT records (providers.dns_webhook.markers is false)'

/**
 * The last step of `dns check`: the right to answer DNS-01 challenges. It fails only if the cluster needs that right. Never rejects.
 * @param needed the `_acme-challenge` names of the certificates that the cluster orders in this zone
 */
export async function checkChallenges(
  writer: DnsWriter,
  earlier: readonly CheckStep[],
  needed: readonly string[],
  signal: AbortSignal,
): Promise<CheckStep> {
  const step = 'challenge'
  const failed = earlier.find((each) => each.result === 'failed' && each.step !== 'read')
  if (failed !== undefined) return { step, result: 'skipped', detail: `the step "${failed.step}" failed` }
  if (!writer.marks) return { step, result: 'skipped', detail: `DNS-01 cannot work here: ${NO_TEXTS}` }
  if (writer.tryChallenges === undefined)
    return { step, result: 'skipped', detail: 'TXT records need no right of their own here' }
  const names = needed.filter((name) => isWritableName(name, writer.zone))
  const tried = names.length > 0 ? names : [challengeNameOf(writer.zone)]
  try {
    await writer.tryChallenges(tried, signal)
    const more = tried.length > 1 ? ` and ${tried.length - 1} more` : ''
    return { step, result: 'ok', detail: `the key may update the TXT record ${tried[0]}${more}` }
  } catch (error) {
    if (names.length > 0) return { step, result: 'failed', detail: messageOf(error) }
    return {
      step,
      result: 'skipped',
      detail: `no certificate needs DNS-01 here; for one, ${messageOf(error)}`,
    }
  }
}
