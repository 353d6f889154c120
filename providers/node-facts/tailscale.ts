import { isAddress } from '../../discovery/catalog/node-facts.ts'
import type { UncheckedFields } from '../../discovery/catalog/shapes.ts'
import type { NodeFact } from '../../discovery/catalog/types.ts'
import { reason } from '../../discovery/health/probes/probe.ts'
import { getText } from './get-text.ts'
import { broken, type FactSource } from './source.ts'

/** tailscaled refuses every other host name. */
const STATUS_URL = 'http://local-tailscaled.sock/localapi/v0/status?peers=false'
const EXPIRY_WARNING_MS = 14 * 86_400_000
const NO_CONTROL_PLANE = 'it does not reach its coordination server; known peers stay reachable'
/** States that last until somebody acts. */
const LASTING_STATES: ReadonlyMap<string, string> = new Map([
  ['Stopped', 'it is stopped: run tailscale up'],
  ['NeedsLogin', 'it is logged out: run tailscale up'],
  ['NeedsMachineAuth', 'an admin of the tailnet has to approve this machine'],
])

/** Where and how often tailscaled is asked. */
export interface TailscaleOptions {
  readonly socket: string
  readonly intervalMs: number
}

/** The fact `tailscale`, from the LocalAPI of tailscaled. `wall`: the time of day in ms. */
export function tailscaleSource({ socket, intervalMs }: TailscaleOptions, wall: () => number): FactSource {
  return {
    name: 'tailscale',
    intervalMs,
    async look(signal) {
      const body = await getText(new URL(STATUS_URL), { socketPath: socket }, signal).catch(
        (cause: unknown) => {
          throw new Error(`cannot ask tailscaled: ${reason(cause)}`, { cause })
        },
      )
      return readTailscale(body, wall())
    },
  }
}

/**
 * Judges a status of tailscaled. Its API is not stable, so only the state and an address have to be there.
 * @throws Error if it is no status, or one that may be over in a moment
 */
export function readTailscale(body: string, nowMs: number): NodeFact {
  const status = parse(body)
  const state = status.BackendState
  if (typeof state !== 'string') throw new Error('the answer is no status of tailscaled')
  const self: UncheckedFields = Object(status.Self)
  const expiryMs = typeof self.KeyExpiry === 'string' ? Date.parse(self.KeyExpiry) : 0
  // Go writes "never" as the year 1.
  const expiry = expiryMs > 0 ? { expires: new Date(expiryMs).toISOString() } : {}
  const leftMs = expiryMs > 0 ? expiryMs - nowMs : Number.POSITIVE_INFINITY
  const lasting =
    self.Expired === true || leftMs <= 0 ? 'its key has expired: run tailscale up' : LASTING_STATES.get(state)
  if (lasting !== undefined) return { ...broken(lasting), ...expiry }
  if (state !== 'Running') throw new Error(`tailscaled is in the state ${state}`)
  const addresses = texts(self.TailscaleIPs ?? status.TailscaleIPs).filter(isAddress)
  if (addresses.length === 0) throw new Error('it has no address')
  const warnings = [...(leftMs < EXPIRY_WARNING_MS ? ['its key expires soon'] : []), ...texts(status.Health)]
  // `Online` only tells whether the poll of the coordination server is up. Traffic does not pass through that server.
  const isOnline = self.Online !== false
  const output = [isOnline ? 'online' : NO_CONTROL_PLANE, ...warnings].join('; ')
  return { status: isOnline && warnings.length === 0 ? 'passing' : 'warning', addresses, output, ...expiry }
}

function parse(body: string): UncheckedFields {
  try {
    return Object(JSON.parse(body))
  } catch {
    // The message would quote the body, which may hold the link that logs this machine in.
    return {}
  }
}

function texts(value: unknown): readonly string[] {
  return Array.isArray(value) ? value.filter((each) => typeof each === 'string') : []
}
