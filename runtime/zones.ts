/** Returns the zone in a host's `node.meta`. All hosts without one share the zone `''`, so a cluster without zones has a single zone. */
export function zoneIn(meta: Readonly<Record<string, string>> | null | undefined): string {
  return meta?.zone ?? ''
}

/**
 * Orders hosts so that each one comes from the zone that has the fewest so far. Any number of hosts from the front is therefore spread
 * as evenly as possible. Ties keep their order: `a1 a2 b1` becomes `a1 b1 a2`, and with `a3` chosen it becomes `b1 a1 a2`.
 * @param chosen the hosts that already count for their zones
 */
export function spreadOverZones<Host>(
  hosts: readonly Host[],
  chosen: readonly Host[],
  zoneOf: (host: Host) => string | null,
): Host[] {
  const counts = new Map<string | null, number>()
  return [...chosen, ...hosts]
    .map((host) => {
      const zone = zoneOf(host)
      const before = counts.get(zone) ?? 0
      counts.set(zone, before + 1)
      return { host, before }
    })
    .slice(chosen.length)
    .sort((a, b) => a.before - b.before)
    .map(({ host }) => host)
}
