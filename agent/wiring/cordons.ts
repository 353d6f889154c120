import { CORDONS, cordonExemptions, cordonedByShutdown } from '../../consensus/client.ts'
import { SHUTDOWN_META } from '../../discovery/membership/shutdown.ts'
import type { Core } from './core.ts'

/** Keeps traffic away from the cordoned nodes by telling the catalog of them. Returns the function that ends that. */
export async function showCordons({ client, catalog, membership }: Core): Promise<() => void> {
  let byShutdown: readonly string[] = []
  const show = async (): Promise<void> => {
    const { view } = await client.read('stale')
    const cordons = cordonExemptions(view)
    byShutdown = cordonedByShutdown(view)
    // A host that boots without a quorum cannot end the drain of its shutdown, and must serve all the same.
    for (const id of byShutdown) if (membership.get(id)?.meta[SHUTDOWN_META] === undefined) cordons.delete(id)
    catalog.store.setCordoned(cordons)
  }
  const stops = [
    client.watch(CORDONS, () => void show()),
    membership.onChange(({ id }) => {
      if (byShutdown.includes(id)) void show()
    }),
  ]
  await show()
  return () => {
    for (const stop of stops) stop()
  }
}
