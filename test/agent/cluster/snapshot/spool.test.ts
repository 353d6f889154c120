import { readdir } from 'node:fs/promises'
import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import t from 'tap'
import { bytesOf, spool } from '../../../../agent/cluster/snapshot/spool.ts'
import { mountSmallDisk } from '../../../small-disk.ts'
import { folder } from './fixtures.ts'

t.test('the copy can be read twice, and has no name that a crash could leave', async (t) => {
  const directory = await folder(t)
  const file = await spool(directory, Readable.from(Buffer.from('bytes')))
  t.same(
    [await text(bytesOf(file)), await text(bytesOf(file)), await readdir(directory)],
    ['bytes', 'bytes', []],
  )
  await file.close()
})

const disk = mountSmallDisk(4)
t.test('the copy leaves room for the log', { skip: typeof disk === 'string' && disk }, async (t) => {
  if (typeof disk === 'string') return
  t.teardown(() => disk.remove())
  await t.rejects(spool(disk.path, Readable.from(Buffer.alloc(3 << 20))), /more than half of the free space/)
})
