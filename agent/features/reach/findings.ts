import { LISTENERS_MAX, type LocalListeners } from '../../../providers/reach/listeners.ts'
import { TUNNEL_LISTENERS } from '../../../providers/reach/tunnels/tunnel-listeners.ts'
import { explained } from '../../findings/finding.ts'
import type { FindingSource } from '../../findings/source.ts'
import { RAISE_OPEN_FILES } from '../../process/descriptors.ts'
import { finding } from './codes.ts'

/** Tunnels at whose addresses this node cannot listen. */
export function listenerSource(
  node: string,
  listeners: Pick<LocalListeners, 'problems' | 'max'>,
): FindingSource {
  return {
    find() {
      const [first] = listeners.problems().filter(({ user }) => user === TUNNEL_LISTENERS)
      if (first === undefined) return []
      const summary = `${node} cannot listen for tunnels`
      if (first.code !== 'LIMIT')
        return [
          finding('tunnel-port-taken', { node, ...explained(summary, `${first.address} (${first.code})`) }),
        ]
      const orRaise = listeners.max < LISTENERS_MAX ? `, or ${RAISE_OPEN_FILES}` : ''
      const remedy = `Publish the ports of some services, so that they need no tunnel${orRaise}.`
      return [
        finding('tunnel-port-taken', {
          node,
          remedy,
          ...explained(summary, `they need more than ${listeners.max} listeners`),
        }),
      ]
    },
  }
}
