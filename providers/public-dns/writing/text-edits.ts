import { isChallengeName, isChallengeValue } from '../plan/challenge-names.ts'
import type { TextEdit } from '../writer.ts'
import { type DnsChangeObstacle, isWritableName } from './obstacles.ts'

/** Every writer asks this first, so that no caller can make it touch another TXT record, such as one for mail. */
export function obstacleToEdit({ name, add, remove }: TextEdit, zone: string): DnsChangeObstacle | null {
  if (!isChallengeName(name) || !isWritableName(name, zone))
    return { kind: 'denied', why: `${name} is no name for a challenge in the zone ${zone}` }
  if (![...add, ...remove].every(isChallengeValue))
    return { kind: 'denied', why: 'the text is no answer to a challenge' }
  return null
}
