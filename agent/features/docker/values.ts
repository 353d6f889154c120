import { formatHostPort, hostOf } from '../../../discovery/host-port.ts'
import type { EngineAddress } from '../../../providers/docker/engine/types.ts'
import { parseTarget } from '../../config/host-port.ts'
import { type ScalarKind, shaped, text } from '../../config/values.ts'

/** Where a container engine listens. */
export function engineAddress(): ScalarKind<EngineAddress> {
  const kind = text<EngineAddress>('/PATH/TO/SOCKET or tcp://HOST:PORT', (value) => {
    if (value.startsWith('tcp://')) return { kind: 'tcp', ...parseTarget(value.slice('tcp://'.length)) }
    const path = value.startsWith('unix://') ? value.slice('unix://'.length) : value
    if (/^[a-z+]+:\/\//.test(path)) throw new Error('is not a socket or a tcp:// address')
    if (!path.startsWith('/')) throw new Error('does not start with "/"')
    if (path.includes('\0')) throw new Error('contains a NUL character')
    return { kind: 'unix', path }
  })
  return { ...kind, toText: (each) => (each.kind === 'unix' ? each.path : `tcp://${formatHostPort(each)}`) }
}

/** The name of a container network. */
export function networkName(): ScalarKind<string> {
  return shaped('the name of a network', /^[A-Za-z0-9][A-Za-z0-9_.-]{0,254}$/, 'is not the name of a network')
}

/** An address at which others reach this host. */
export function hostAddress(): ScalarKind<string> {
  return text('an IP address or a host name', (value) => {
    const host = hostOf(value)
    if (host === null) throw new Error('is not an IP address or a host name')
    return host
  })
}
