import { isIP } from 'node:net'
import { NameLookup, type NameResolver } from '../../discovery/health/probes/name-lookup.ts'
import type { Family } from '../../providers/node-facts/addresses.ts'
import { askEchoes } from '../../providers/node-facts/echo.ts'
import { type Interfaces, systemInterfaces } from '../../providers/node-facts/interfaces.ts'
import { networkSource } from '../../providers/node-facts/network.ts'
import { PublicAddress, statedAddress } from '../../providers/node-facts/public-address.ts'
import type { FactSource } from '../../providers/node-facts/source.ts'
import { tailscaleSource } from '../../providers/node-facts/tailscale.ts'
import { warpSource } from '../../providers/node-facts/warp.ts'
import { systemClock } from '../../runtime/clock.ts'
import type { FactsConfig } from '../config/types.ts'

/** The settings of the facts, and what other settings mean for them. */
interface FactSourceOptions extends FactsConfig {
  /** Whether a DNS zone is configured, which needs the public addresses. */
  readonly hasZone: boolean
  /** Addresses that move between hosts. */
  readonly floating: readonly string[]
}

/** One source for each fact that the settings ask for. */
export function factSources(
  options: FactSourceOptions,
  interfaces: Interfaces = systemInterfaces,
): readonly FactSource[] {
  const { tailscale, warp, networks } = options
  // Few at a time: the lookups of health checks need the same threads.
  const names = new NameLookup({ lookupsMax: 2, slowMax: 1 })
  const checks = new Map(Object.entries(options.networkChecks))
  return [
    addressSource(4, options, interfaces, names),
    addressSource(6, options, interfaces, names),
    tailscale && tailscaleSource(tailscale, Date.now),
    warp && warpSource(warp, names),
    ...Object.entries(networks).map(([name, where]) =>
      networkSource({ name, where, check: checks.get(name) ?? null }, { interfaces, names }),
    ),
  ].filter((source) => source !== null)
}

function addressSource(
  family: Family,
  options: FactSourceOptions,
  interfaces: Interfaces,
  names: NameResolver,
): FactSource | null {
  const { publicIpv4, publicIpv6, echoServices, echoIntervalMs, floating, warp } = options
  const way = family === 4 ? publicIpv4 : publicIpv6
  if (way === 'off') return null
  if (isIP(way) !== 0) return statedAddress(family, way)
  // Whoever states an address expects no requests to strangers about the other family.
  const isNeeded = options.hasZone && isIP(publicIpv4) === 0 && isIP(publicIpv6) === 0
  const mayEcho = way === 'echo' || (way === 'auto' && isNeeded)
  return new PublicAddress(
    {
      family,
      // Many hosts have no IPv6, and that is no fault.
      isExpected: way !== 'auto' || (isNeeded && family === 4),
      floating,
      isBehindWarp: warp !== null && warp.proxy === null,
      echoIntervalMs,
    },
    {
      interfaces,
      echo: mayEcho ? (signal) => askEchoes(echoServices, family, names, signal) : null,
      now: systemClock.now,
    },
  )
}
