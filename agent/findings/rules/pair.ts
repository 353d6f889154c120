import type { ConsensusStatus } from '../../../consensus/client.ts'
import type { SetAsideState } from '../../cluster/recovery/set-aside.ts'
import { type Finding, finding } from '../finding.ts'

const SET_ASIDE_SHOWN_MS = 7 * 24 * 3_600_000

/** Reports that the only voter of two hosts has not heard from the other host since its start. */
export function standingFindings(
  { id, pair, peers }: Pick<ConsensusStatus, 'id' | 'pair' | 'peers'>,
  nameOf: (id: string) => string,
): readonly Finding[] {
  if (pair === undefined || peers.some((peer) => peer.voter && peer.id !== id)) return []
  const [node, other] = [nameOf(id), nameOf(pair.other)]
  if (pair.standing === 'waiting')
    return [finding('pair-waiting', { node, seen: `${node} waits to hear whether ${other} has taken over` })]
  if (pair.standing !== 'unconfirmed') return []
  const seen = `${node} has not heard from ${other} since its start, so projects may run twice if ${other} has taken over`
  return [finding('pair-unconfirmed', { node, seen, commands: [['forget', other]] })]
}

/** Names each state that was set aside, for a week. */
export function setAsideFindings(
  node: string,
  states: readonly SetAsideState[],
  wall: number,
): readonly Finding[] {
  return states
    .filter(({ savedAt }) => wall - savedAt < SET_ASIDE_SHOWN_MS)
    .map(({ path }) =>
      finding('log-set-aside', {
        node,
        subject: path,
        seen: `${node} has rejoined after a takeover, and has saved its former state of the cluster in ${path}`,
        remedy: `If you have changed nothing while the other host was away, delete that file. Otherwise first repeat the deploys and the changes of keys, secrets, tokens and settings that only ${node} had. There, \`sudo constellation snapshot inspect ${path}\` describes the file, and \`snapshot restore\` would put it in place of the present state.`,
      }),
    )
}

/** Reports living members of this cluster that follow the log of another takeover than `node` does. */
export function conflictFindings(node: string, others: readonly string[]): readonly Finding[] {
  return others.map((other) =>
    finding('takeover-conflict', {
      node,
      subject: other,
      seen: `${node} and ${other} have had separate states of the cluster since a takeover`,
    }),
  )
}
