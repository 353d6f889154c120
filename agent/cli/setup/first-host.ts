import { formatHostPort } from '../../../discovery/host-port.ts'
import type { OwnAddress } from '../../cluster/joining/host/address.ts'
import { type FoundPlace, initCluster } from '../../cluster/joining/host/init.ts'
import type { Setup } from '../../cluster/joining/host/setup.ts'
import { CliError } from '../errors.ts'
import type { CliIo } from '../io.ts'
import { Dialogue } from './dialogue.ts'
import { allFlags, choicesIn } from './flags.ts'
import { HostSetup } from './host-setup.ts'
import { nextStep } from './next-step.ts'
import { presentChoices } from './present.ts'
import { confirm, laterCommand, type Proposal, proposalLines } from './proposal.ts'

const ONLY_AGENT =
  'Without a terminal, init sets up only the agent. "sudo constellation init --yes" adds access control, Docker, Traefik and projects.'

/** The parsed options of `init`, which also hold the flags of the features. */
interface FirstHostOptions {
  readonly yes?: boolean
  readonly access?: boolean
  readonly advertise?: string
  readonly invited?: string | undefined
  /** Whether the command line has no option but `--verbose`. */
  readonly isBare: boolean
}

/** What `init` has made of a host. */
interface FirstHost {
  /** How many hosts the cluster has; null if the operator has yet to start the agent. */
  readonly hosts: number | null
  readonly isProposed: boolean
  /** Whether a cluster was created without access control. */
  readonly isOpen: boolean
  /** The lines with which the command ends. */
  readonly advice: readonly string[]
}

/** Sets up the first host of a cluster, by its flags or by a proposal. @throws JoinError, CliError */
export async function setUpFirstHost(options: FirstHostOptions, setup: Setup, io: CliIo): Promise<FirstHost> {
  using dialogue = Dialogue.on(io)
  const choices = choicesIn(options, io)
  const steps = new HostSetup({ choices, needsFlags: true }, setup, io.tables.setups)
  const unwanted = options.access === false ? ['access'] : []
  // With flags there is no question, because a script that has a terminal would wait for the answer forever.
  const mayAsk =
    dialogue !== null && setup.unit !== null && Object.keys(choices).length + unwanted.length === 0
  let accepted: Proposal | undefined

  async function propose({ listen, advertise, others }: FoundPlace, isFounding: boolean): Promise<void> {
    if (setup.unit === null)
      return setup.say('warning: without the systemd unit of the package, --yes sets up only the agent.')
    // A bare `init` proposes again on an existing cluster, so that repeating it completes a run that has failed halfway.
    if (!isFounding && !options.yes && !options.isBare) return
    const proposal = await steps.propose(isFounding, { listen, advertise }, (offers) =>
      offers.filter(({ flag }) => !unwanted.includes(flag)),
    )
    setup.say(...proposalLines(proposal, allFlags(io), { address: formatHostPort(advertise), others }))
    if (dialogue !== null && !options.yes) await confirm(proposal, dialogue)
    steps.accept(proposal)
    accepted = proposal
  }

  const hosts = await initCluster(
    options.yes || mayAsk
      ? { ...options, propose }
      : { ...options, choose: (found) => choose(found, dialogue) },
    { ...setup, steps },
  )
  const hasOnlyAgent =
    options.isBare &&
    hosts === 1 &&
    setup.unit !== null &&
    Object.keys(await presentChoices(setup, io.tables.setups)).length === 0
  const withoutProposal = async (): Promise<readonly string[]> =>
    hasOnlyAgent ? [ONLY_AGENT] : nextStep(choices)
  const advice = await (accepted === undefined ? withoutProposal() : adviceAfter(accepted))
  return { hosts, isProposed: accepted !== undefined, isOpen: steps.foundsWithout('access'), advice }
}

async function adviceAfter(proposal: Proposal): Promise<readonly string[]> {
  const later = laterCommand(proposal)
  return [
    'To add a host: sudo constellation invite',
    ...(later === null ? [] : [`To add what was left out, once the host is ready for it: ${later}`]),
    ...(await nextStep(proposal.choices)),
  ]
}

async function choose(found: readonly OwnAddress[], dialogue: Dialogue | null): Promise<string> {
  const shown = found.map(({ ip, device }) => `${ip} (${device})`)
  const question = `At which address do the other hosts reach this one? Type 1-${found.length}:`
  let line = await dialogue?.ask([...shown.map((text, i) => `  ${i + 1}  ${text}`), question])
  for (; typeof line === 'string'; line = await dialogue?.ask([question])) {
    const chosen = found.find(({ ip }, i) => line === ip || line === String(i + 1))
    if (chosen !== undefined) return chosen.ip
  }
  throw new CliError(
    'CLI_USAGE',
    `this host has several addresses: ${shown.join(', ')}. Name the one that the other hosts reach with --advertise`,
  )
}
