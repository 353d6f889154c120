import { existsSync } from 'node:fs'
import { formatHostPort } from '../../../../discovery/host-port.ts'
import { generateClusterKey, readClusterKey } from '../../../../discovery/mesh/handshake/cluster-key.ts'
import { isLoopback } from '../../../config/host-port.ts'
import { refusal } from '../errors.ts'
import {
  bridgeOf,
  candidates,
  namedPlace,
  type OwnAddress,
  ownAddresses,
  placeAt,
  placeSettings,
} from './address.ts'
import { askOwnAgent, untilMember } from './own-agent.ts'
import { inspect, isInUse } from './own-data.ts'
import { type Setup, startAdvice } from './setup.ts'

interface InitOptions {
  readonly advertise?: string
  readonly node?: string
  /** The host:port to which a prepared invitation sends the other hosts. */
  readonly invited?: string | undefined
  /** Lets the operator pick one of several addresses. */
  readonly choose: (addresses: readonly OwnAddress[]) => Promise<string>
}

/**
 * Makes this host a cluster that others can join. A host that is in one already stays as it is. Returns how many hosts the
 * cluster has; null if the operator has yet to start the agent. @throws JoinError
 */
export async function initCluster(options: InitOptions, setup: Setup): Promise<number | null> {
  const { installation, unit, steps, say } = setup
  const { dataDir, cluster } = installation.config
  await installation.checkWritable()
  const data = await inspect(dataDir)
  if (data.cluster === null && cluster.bootstrapExpect !== 1) {
    throw refusal(
      `this host is set up to wait for others. To create a cluster here, take cluster.join and cluster.bootstrap_expect out of ${installation.file}`,
    )
  }
  if (data.others.length > 0 && (options.advertise ?? options.node) !== undefined) {
    say(`This host has other members, so its address and name stay as ${installation.file} has them.`)
  }
  await steps?.check(data.cluster === null)
  const isChanged = data.others.length === 0 && (await prepare(options, setup))
  await steps?.prepare()
  const prepared = installation.reread()
  if (unit !== null) {
    await unit.run('enable')
    await unit.run(isChanged ? 'restart' : 'start')
  } else if (isChanged || (await askOwnAgent(prepared, { order: 'standing' }).catch(() => null)) === null) {
    if (await isInUse(dataDir)) say('Stop the agent that runs here with the former settings.')
    say(...startAdvice(prepared))
    return null
  }
  const { hosts } = await untilMember(prepared)
  say(`This host ${data.cluster === null ? 'has created' : 'is a member of'} the cluster "${cluster.name}".`)
  await steps?.finish()
  return hosts
}

/** Writes what is missing of configuration and key. False if nothing was. */
async function prepare(
  { advertise, invited, choose }: InitOptions,
  { installation, say }: Setup,
): Promise<boolean> {
  const { config, file, keyFile } = installation
  const own = ownAddresses()
  const named = namedPlace(advertise, config.mesh)
  const place = named ?? placeAt(invited ?? (await pick(candidates(own), choose)), config.mesh)
  const { host } = place.advertise
  const bridge = bridgeOf(host, own)
  if (bridge !== null) {
    throw refusal(
      `${host} belongs to the bridge ${bridge}, which only this host reaches: give --advertise another address`,
    )
  }
  const hasKey = existsSync(keyFile)
  if (hasKey) await readClusterKey(keyFile)
  const isEdited = await installation.configure(
    named !== null && advertise === undefined ? {} : placeSettings(place),
  )
  const who = isLoopback(host) ? 'only agents on this machine reach' : 'other hosts reach'
  const address = formatHostPort(place.advertise)
  if (isEdited) say(`Wrote ${file}: ${who} this one at ${address}.`)
  if (invited !== undefined && invited !== address) {
    say(
      `warning: the invitation sends hosts to ${invited}, but this one advertises ${address}. See that both lead here.`,
    )
  }
  if (isEdited && !isLoopback(host) && !own.some(({ ip }) => ip === host)) {
    say(`warning: no interface here has the address ${host}. See that it leads to this host.`)
  }
  if (!hasKey) {
    await installation.writeKey(generateClusterKey())
    say(`Wrote a new cluster key to ${keyFile}.`)
  }
  return isEdited || !hasKey
}

async function pick(found: readonly OwnAddress[], choose: InitOptions['choose']): Promise<string> {
  const [first] = found
  if (first === undefined)
    throw refusal('this host has no address that others could reach: name one with --advertise')
  return found.length === 1 ? first.ip : await choose(found)
}
