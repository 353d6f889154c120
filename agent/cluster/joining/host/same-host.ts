import { formatHostPort } from '../../../../discovery/host-port.ts'
import { isForeign } from '../../own-address/interfaces.ts'
import type { NamedPeer } from '../../peer-names/peer-names.ts'
import { type JoinError, refusal } from '../errors.ts'
import { namedPlace, placeAt } from './address.ts'
import type { Installation } from './installation.ts'

/**
 * Checks that this host is the member whose data it has, and not a clone of its machine.
 * @param member what the data says of its node; null for a client, whose data does not name it
 * @param advertise the flag `--advertise`
 * @throws JoinError if the name or the address differs
 */
export async function checkSameHost(
  installation: Installation,
  member: NamedPeer | null,
  advertise: string | undefined,
): Promise<void> {
  const { node, mesh, dataDir } = installation.config
  const name = member?.name ?? installation.configuredName()
  const differs = (how: string): JoinError =>
    refusal(
      `${dataDir} belongs to the member ${name}, ${how}. If this host is a copy of ${name}, stop its agent, move that folder away, and repeat this with a --node and an --advertise of its own. If it is ${name} itself, it need not join: set its name and address in ${installation.file}`,
    )
  if (node.name !== name) throw differs(`but this host is called ${node.name}`)
  if (advertise !== undefined) {
    const configured = namedPlace(undefined, mesh)?.advertise
    const address = configured === undefined ? member?.address : formatHostPort(configured)
    const wanted = formatHostPort(placeAt(advertise, mesh).advertise)
    if (address !== undefined && ![address, member?.address].includes(wanted))
      throw differs(`which is at ${address} and not at ${wanted}`)
  }
  if (await isForeign(mesh.listen.host)) throw differs(`but this host lacks its address ${mesh.listen.host}`)
}
