import { SourceRecords } from '../../../providers/sources/records.ts'
import type { Host } from '../../contract/host.ts'
import type { FilesOptions } from './settings.ts'

/** Every node keeps a copy of each source and takes commands. One fetches. */
export function setUp(host: Host<FilesOptions>): void {
  const records = new SourceRecords(host)
  host.run('the records of sources', records)
}
