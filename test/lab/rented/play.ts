import { Hosts } from '../../real/hosts/hosts.ts'
import { dockerHosts } from '../machines/docker-hosts.ts'
import { nowMs } from '../machines/visitor.ts'
import { messageOf } from '../play.ts'
import { BRIDGE } from './bridge.ts'
import { RentedSite } from './site.ts'
import { STANDARD } from './standard.ts'

/** For the command line, where it stands among the rows. */
export const RENTED = {
  name: 'rented',
  what: 'docs/guides/tunnels.md on hosts of its own: a rented server, hosts behind NAT, bridge networks',
}

/** What became of one scene. */
export interface Outcome {
  readonly what: string
  readonly tookMs: number
  readonly error: string | null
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
  const outcomes: Outcome[] = []
  for (const { what, play } of [...STANDARD, ...BRIDGE].filter((scene) => !isShort || scene.isShort)) {
    const from = nowMs()
    const error = await play(site).then(() => null, messageOf)
    outcomes.push({ what, tookMs: nowMs() - from, error })
    tell(`${RENTED.name}: ${what}: ${error ?? 'holds'}`)
    if (error !== null) break
  }
  return outcomes
}

/** The outcomes as a table in Markdown, and below it the failure. */
export function rentedText(outcomes: readonly Outcome[]): string {
  const rows = outcomes.map(
    ({ what, tookMs, error }) =>
      `| ${what} | ${Math.round(tookMs / 1000)} s | ${error === null ? 'holds' : 'FAILS'} |`,
  )
  const failures = outcomes.flatMap(({ error }) => (error === null ? [] : ['', error]))
  return ['| a rented server | took | verdict |', '| --- | --- | --- |', ...rows, ...failures].join('\n')
}
