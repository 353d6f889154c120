import { hash } from 'node:crypto'
import { text } from 'node:stream/consumers'
import t from 'tap'
import type { Content } from '../../../../providers/sources/blobs.ts'
import type { Download } from '../../../../providers/sources/transfer/download.ts'
import { passOn } from '../../../../providers/sources/transfer/passing-on.ts'

const WANTED = { hash: hash('sha256', 'whole'), bytes: 5 }

t.test('a blob is passed on only if it arrives whole', async (t) => {
  let closed = 0
  const read = (get: Download['get']) =>
    Array.fromAsync(passOn({ get, close: () => closed++ }, [WANTED, WANTED]), ({ content }) => text(content))
  const sending = (content: Content) => read((_, take) => take({ ...WANTED, content }))
  const cut = async function* () {
    yield Buffer.from('wh')
    throw new Error('cut')
  }
  t.same(await sending([Buffer.from('whole')]), ['whole', 'whole'])
  await t.rejects(sending([Buffer.from('wrong')]), /damaged/)
  await t.rejects(sending(cut()), { code: 'SRC_FAILED', message: 'cut' })
  await t.rejects(
    read(() => Promise.reject(new Error('nobody has it'))),
    /nobody has it/,
  )
  t.equal(closed, 4)
})
