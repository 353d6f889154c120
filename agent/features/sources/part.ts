import { SourceRecords } from '../../../providers/sources/records.ts'
import type { Host } from '../../contract/host.ts'
import { setUpApi } from './api/part.ts'
import { setUpCopies } from './copies.ts'
import { setUpFetching } from './fetching.ts'
import type { FilesOptions } from './settings.ts'
import { Targets } from './sync/targets.ts'

/** Sets up this node's copies of the sources, the fetching of origins and the API. `providers/sources/source.ts` has an overview. */
export function setUp(host: Host<FilesOptions>): void {
  const records = new SourceRecords(host)
  host.run('the records of sources', records)
  const copies = setUpCopies(host, records)
  const targets = new Targets(host.clock)
  host.views.sources = { records, copies, targets }
  setUpFetching(host, records, copies)
  setUpApi(host, records, copies, targets)
}
