import type { DataAccount } from '../../../agent/features/projects/account/answers.ts'
import type { Host } from '../../real/hosts/host.ts'

/** Deletes by its id each old place that no proof calls a copy. @param listing the command `constellation projects data NAME` */
export async function deleteUnproved(host: Host, listing: string): Promise<void> {
  const { places } = JSON.parse(await host.must(`${listing} --json`)) as DataAccount
  for (const { id, state, keptBecause } of places)
    if (state === 'other' && keptBecause === null) await host.must(`${listing} --delete ${id} --yes`)
}
