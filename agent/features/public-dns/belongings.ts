import { posix } from 'node:path'
import { shellQuote } from '../../../runtime/shell-quote.ts'
import { ADD_HOST_STEP, type Belonging, type LeavingHost } from '../../contract/belongings.ts'
import { writableZones } from './eligibility.ts'

/**
 * Lists the credentials for DNS if no other host can write as many zones.
 * @param files the paths of the credentials, as this node's settings have them
 */
export function dnsBelongings(
  { name, member, isAlive, others }: LeavingHost,
  files: readonly string[],
): readonly Belonging[] {
  const zones = member === undefined ? 0 : writableZones(member)
  if (zones <= 0 || others.some((each) => writableZones(each) >= zones)) return []
  const to = others.toSorted((a, b) => writableZones(b) - writableZones(a))[0]?.name
  const installs = files.map(
    (file) =>
      `${isAlive ? `fetch ${file} from ${name}` : `create a new ${posix.basename(file)}`} and install it, on ${to}: \`sudo install -m 0640 -g constellation ${shellQuote(posix.basename(file))} ${shellQuote(file)}\``,
  )
  const steps = [
    ...(installs.length > 0
      ? installs
      : [`give ${to} the DNS settings and the credential or plugin that ${name} has`]),
    `try it, on ${to}: \`sudo systemctl restart constellation && sudo constellation dns check\``,
  ]
  return [
    {
      kind: 'credential',
      state: 'needed',
      text: 'the token for DNS, which public records and certificates by DNS-01 need',
      steps: to === undefined ? [ADD_HOST_STEP] : steps,
    },
  ]
}
