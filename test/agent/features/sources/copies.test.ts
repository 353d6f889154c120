import t from 'tap'
import type { Host } from '../../../../agent/contract/host.ts'
import { setUpCopies } from '../../../../agent/features/sources/copies.ts'
import type { FilesOptions } from '../../../../agent/features/sources/settings.ts'
import type { SourceRecords } from '../../../../providers/sources/records.ts'

t.test('with files.copies off a host starts nothing, and its refusals name the setting', async (t) => {
  const host = { node: 'n1', options: () => ({ keepsCopies: false }) } as Host<FilesOptions>
  const copies = setUpCopies(host, {} as SourceRecords)
  const refusal = { code: 'SRC_REFUSED', message: /^n1 keeps no copies of sources; set files.copies to true/ }
  t.throws(() => copies.blobs('site'), refusal)
  await t.rejects(copies.obtain('site', 'id', new AbortController().signal), refusal)
  t.equal(copies.current('site'), null)
})
