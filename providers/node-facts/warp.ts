import type { NodeFact } from '../../discovery/catalog/types.ts'
import type { NameResolver } from '../../discovery/health/probes/name-lookup.ts'
import { reason } from '../../discovery/health/probes/probe.ts'
import { canonical } from './addresses.ts'
import { getText, type ServerAddress } from './get-text.ts'
import { broken, type FactSource } from './source.ts'

/** Where, by which way and how often the trace is fetched. */
export interface WarpOptions {
  readonly url: string
  /** SOCKS5 proxy that leads into the tunnel; null = all traffic of this host goes there. */
  readonly proxy: ServerAddress | null
  readonly intervalMs: number
}

/** The fact `warp`. It comes from the far end, because the local daemon may call a dead tunnel connected. */
export function warpSource(options: WarpOptions, names: NameResolver): FactSource {
  const url = new URL(options.url)
  return {
    name: 'warp',
    intervalMs: options.intervalMs,
    async look(signal) {
      const body = await getText(url, { names, proxy: options.proxy }, signal).catch((cause: unknown) => {
        throw new Error(`cannot ask ${url.host}: ${reason(cause)}`, { cause })
      })
      return readTrace(body)
    },
  }
}

/** Judges the lines `key=value` of Cloudflare's `/cdn-cgi/trace`. @throws Error if it is no trace */
export function readTrace(body: string): NodeFact {
  const [, warp] = /^warp=(on|plus|off)$/m.exec(body) ?? []
  if (warp === undefined)
    throw new Error('the answer has no line warp=on, plus or off: see providers.warp.url')
  if (warp === 'off') return broken('warp=off: traffic leaves outside the tunnel')
  const address = canonical(/^ip=(.*)$/m.exec(body)?.[1] ?? '')
  return { status: 'passing', addresses: address === null ? [] : [address], output: `warp=${warp}` }
}
