import { formatHostPort } from '../../../discovery/host-port.ts'
import { argument, listed } from '../../../runtime/words.ts'
import type { AddressSurvey } from '../../cluster/own-address/survey.ts'
import { explained, type Finding, finding } from '../finding.ts'

/**
 * The listen addresses that a host lacks.
 * @param isRunning whether the agent runs all the same, because it started while the host had them
 */
export function lackingFindings(survey: AddressSurvey | null, isRunning: boolean): readonly Finding[] {
  if (survey === null) return []
  const { node, file, lacking, addresses } = survey
  const wanted = listed(lacking.map(({ setting, listen }) => `${setting} is ${formatHostPort(listen)}`))
  const had = listed(addresses.map(({ ip, device }) => `${ip} (${device})`)) || 'none that other hosts reach'
  const those =
    new Set(lacking.map(({ listen }) => listen.host)).size > 1 ? 'those addresses' : 'that address'
  const texts = explained(`${node} lacks an address to listen on`, `${wanted}, and it has ${had}`)
  const settings = listed(lacking.map(({ setting }) => `\`${setting}\``))
  const edit = (to: string) =>
    `set ${settings} to ${to}${file === null ? '' : ` in ${file}`} and run \`systemctl restart constellation\``
  if (lacking[0]?.setting === 'mesh.listen')
    return [finding('address-gone', { node, ...texts, remedy: meshRemedy(survey, edit) })]
  const remedy = `Give the host ${those} back, or ${edit('an address that it has')}.`
  return [finding('cannot-listen', { node, ...texts, remedy, severity: isRunning ? 'warn' : 'fail' })]
}

function meshRemedy({ node, dataDir, verdict }: AddressSurvey, edit: (to: string) => string): string {
  const byHand = edit('its new address')
  if (verdict === null) return `Give the host that address, or ${edit('one that the other hosts reach')}.`
  if (verdict.kind === 'stay') return 'Wait: the address is about to be usable.'
  if (verdict.kind === 'move')
    return `The agent moves to ${verdict.to.ip} within seconds. If it is stopped: \`systemctl start constellation\`.`
  if (verdict.why === 'copy')
    return `If this host is a copy of ${node}, stop its agent, move ${argument(dataDir, 'data_dir')} away, and run \`constellation join\` with a --node and an --advertise of its own. If it is ${node} itself with another network card, ${byHand}.`
  const why = verdict.why === 'several' ? 'Several of these could' : 'None of these can safely'
  return `${why} take its place. Give the host its address back, or ${byHand}.`
}

/** A node that has moved and has met no member since. The others cannot find it, so they may have moved too. */
export function movedFindings(node: string, former: string, ip: string): readonly Finding[] {
  const texts = explained(
    `${node} has moved from ${former} to ${ip} and finds no other member`,
    'none answers at the addresses that it knew',
  )
  return [finding('alone-after-move', { node, ...texts })]
}
