import { Hosts } from '../../real/hosts/hosts.ts'
import { dockerHosts } from '../machines/docker-hosts.ts'
import { type Outcome, playScenes } from '../scenes.ts'
import { BRIDGE } from './bridge.ts'
import { RentedSite } from './site.ts'
import { STANDARD } from './standard.ts'

/** For the command line, where it stands among the rows. */
export const RENTED = {
  name: 'rented',
  what: 'docs/reference/tunnels.md on hosts of its own: a rented server, hosts behind NAT, bridge networks',
}

interface Plan {
  /** The folder with the package. */
  readonly shared: string
  readonly isShort: boolean
  /** Gets the hosts. The caller closes them. */
  readonly open: Set<Pick<Hosts, 'close'>>
  tell(line: string): void
}

/** Plays the scenes up to the first that fails. @throws Error if the hosts do not boot */
export async function playRented({ shared, isShort, open, tell }: Plan): Promise<Outcome[]> {
  const network = await Hosts.open(shared, await dockerHosts())
  open.add(network)
  const site = await RentedSite.boot(network)
  return playScenes(site, [...STANDARD, ...BRIDGE], {
    isShort,
    tell: (line) => tell(`${RENTED.name}: ${line}`),
  })
}
