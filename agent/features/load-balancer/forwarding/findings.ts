import { type ForwardingObstacle, portName } from '../../../../providers/forwarding/port.ts'
import { listed } from '../../../../runtime/words.ts'
import { explained, type Finding } from '../../../findings/finding.ts'
import { finding } from '../codes.ts'

interface Obstacle extends ForwardingObstacle {
  /** The floating addresses of the port that the host has now. */
  readonly held: readonly string[]
}

const REMEDIES: Partial<Record<Obstacle['cause'], string>> = {
  firewall:
    'Allow that port for TCP and UDP. For ufw and firewalld, run `sudo constellation setup --open-ports` on that host.',
  'old-agent': 'Upgrade that host.',
}

/** Returns one finding for each project whose ports are in use on some hosts, and one for each other cause on a host. */
export function obstacleFindings(obstacles: readonly Obstacle[]): readonly Finding[] {
  const groups = Map.groupBy(
    obstacles,
    ({ cause, project, node }) => `${cause} ${cause === 'taken' ? project : node}`,
  )
  return [...groups.values()].map((group) => {
    const { cause, project, node, why } = group[0] as Obstacle
    const all = (names: (each: Obstacle) => string | readonly string[]): string =>
      listed([...new Set(group.flatMap(names))])
    const held = all(({ held }) => held)
    const severity = held === '' ? 'warn' : 'fail'
    const ports = `${all(portName)} to ${all(({ project }) => `"${project}"`)}`
    const summary = `${all(({ node }) => node)} cannot forward ${ports}${held && ` at ${held}`}`
    const details = { severity, ...explained(summary, why) } as const
    if (cause === 'taken')
      return finding('forwarded-port-taken', { node: null, subject: project, ...details })
    const remedy = REMEDIES[cause]
    return finding('forwarded-port-closed', { node, subject: cause, ...details, ...(remedy && { remedy }) })
  })
}
