/* What `join` without flags proposes to a person: the set-up of the host that made the invitation. */
import { formatHostPort } from '../../../discovery/host-port.ts'
import { systemClock } from '../../../runtime/clock.ts'
import { within } from '../../../runtime/wait.ts'
import type { MeshPlace } from '../../cluster/joining/host/address.ts'
import type { SetupChoices, SetupOffer } from '../../contract/setup.ts'
import type { CliIo } from '../io.ts'
import { Dialogue } from './dialogue.ts'
import { OPEN_PORTS } from './firewall/firewall.ts'
import { hostFlags } from './flags.ts'
import type { HostSetup } from './host-setup.ts'
import { isAccepted, type Proposal, proposalLines } from './proposal.ts'

/** Earlier releases asked nothing, so a script that has a terminal must not wait for ever. */
const ANSWER_MS = 60_000

/**
 * Shows what this host needs to be like the inviting one, and gives that to `steps` if the person agrees. Returns the accepted proposal;
 * null without a terminal, if there is nothing to set up, or if the person declines or stays silent. @throws JoinError
 */
export async function proposeLike(
  inviter: SetupChoices,
  { steps, place, answerMs = ANSWER_MS }: { steps: HostSetup; place: MeshPlace; answerMs?: number },
  io: CliIo,
): Promise<Proposal | null> {
  using dialogue = Dialogue.on(io)
  if (dialogue === null) return null
  const flags = hostFlags(io)
  // The inviting host may run a later release, with flags that this one lacks.
  const wanted = flags.filter(({ name }) => inviter[name] !== undefined)
  const proposal = await steps.propose(false, place, (offers) => [
    ...wanted.map(({ name: flag, description }): SetupOffer => {
      const value = inviter[flag]
      const own = typeof value === 'string' ? { effect: value, value } : { effect: description }
      return offers.find((offer) => offer.flag === flag) ?? { flag, ...own }
    }),
    ...offers.filter(({ flag }) => flag === OPEN_PORTS),
  ])
  if (proposal.included.length + proposal.leftOut.length === 0) return null
  io.print(proposalLines(proposal, flags, { address: formatHostPort(place.advertise), others: [] }))
  if (proposal.included.length === 0) return null
  const question = 'Go ahead? With n, the host joins with only the agent. [Y/n]'
  if (!(await within(systemClock, answerMs, isAccepted(question, dialogue), () => false))) {
    io.print('Joining with only the agent. "sudo constellation setup" takes the flags for the rest.')
    return null
  }
  steps.accept(proposal)
  return proposal
}
