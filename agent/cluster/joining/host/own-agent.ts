import { existsSync } from 'node:fs'
import { access } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { formatHostPort } from '../../../../discovery/host-port.ts'
import { installed } from '../../../../discovery/keyring/ring.ts'
import { RingFile } from '../../../../discovery/keyring/ring-file.ts'
import { MeshError } from '../../../../discovery/mesh/errors.ts'
import { readClusterKey } from '../../../../discovery/mesh/handshake/cluster-key.ts'
import { overloadClause } from '../../../../runtime/overload.ts'
import { Patience } from '../../../../runtime/patience.ts'
import { lasting } from '../../../../runtime/words.ts'
import { isWildcard } from '../../../config/host-port.ts'
import { JoinError, refusal } from '../errors.ts'
import { call } from '../exchange.ts'
import { type JoinStatus, OPERATOR, type OperatorRequest, type OperatorResults } from '../messages.ts'
import type { Installation } from './installation.ts'

const MEMBER_WAIT_MS = 60_000
const PAUSE_MS = 250

/** Sends a request to the agent of this host. Whoever can read its cluster key may do that. @throws JoinError */
export async function askOwnAgent<Given extends OperatorRequest>(
  installation: Installation,
  request: Given,
): Promise<OperatorResults[Given['order']]> {
  const { host, port } = installation.config.mesh.listen
  const loopback = host === '0.0.0.0' ? '127.0.0.1' : '::1'
  const address = formatHostPort({ host: isWildcard(host) ? loopback : host, port })
  const keys = await keysOf(installation)
  try {
    const result = await call<OperatorResults[Given['order']]>({ address, purpose: OPERATOR, keys }, request)
    if (result !== null) return result
  } catch (error) {
    if (!(error instanceof MeshError)) throw error
    throw new JoinError('JON_LATER', `cannot ask the agent of this host (${error.message})`, {
      remedy: 'start or restart the agent',
    })
  }
  throw refusal(
    `the agent at ${address} has another key than ${installation.keyFile}: name its configuration with --config`,
  )
}

/** Waits until the agent of this host is a member and knows a leader. @throws JoinError `JON_LATER` after a minute, or later on an overloaded host */
export async function untilMember(installation: Installation): Promise<JoinStatus> {
  const patience = new Patience(MEMBER_WAIT_MS)
  while (!(await patience.isOver())) {
    const status = await askOwnAgent(installation, { order: 'standing' }).catch((error: unknown) => {
      if (error instanceof JoinError && error.code === 'JON_LATER') return null
      throw error
    })
    if (status?.isMember) return status
    await sleep(PAUSE_MS)
  }
  throw new JoinError(
    'JON_LATER',
    `the agent was started, but is no member after ${lasting(patience.waitedMs)}${overloadClause()}. It keeps trying; "constellation doctor" says what is wrong`,
  )
}

/** The cluster keys of this host. As for the agent, the keyring takes precedence over the key file. @throws without any */
export async function keysOf({ config, keyFile }: Installation): Promise<readonly Uint8Array[]> {
  const file = new RingFile(config)
  const ring = existsSync(file.path) ? await file.load() : null
  if (ring !== null) return installed(ring).map(({ key }) => key)
  if (existsSync(keyFile)) return [await readClusterKey(keyFile)]
  const isDenied = await access(keyFile).then(
    () => false,
    ({ code }: NodeJS.ErrnoException) => code === 'EACCES',
  )
  throw refusal(
    `this needs the cluster key, and ${keyFile} ${isDenied ? 'cannot be read' : 'does not exist'}`,
    isDenied
      ? 'run this with sudo'
      : 'run `sudo constellation init` first, or name the configuration of the agent with --config',
  )
}
