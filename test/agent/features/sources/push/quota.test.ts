import t from 'tap'
import { UploadQuota } from '../../../../../agent/features/sources/push/quota.ts'

const BUSY = { code: 'SRC_BUSY' }
const written = async (): Promise<void> => {}

/** It has room for three blobs of 100 bytes. */
function setUp() {
  const clock = { ms: 0 }
  const quota = new UploadQuota({ bytesMax: () => 100, keptMs: 1000, now: () => clock.ms })
  const spend = (hash: string, write = written) => quota.spend('site', { hash, bytes: 100 }, write)
  return { clock, quota, spend }
}

void t.test('blobs count until they are committed, or the store has dropped them', async (t) => {
  const { clock, quota, spend } = setUp()
  for (const hash of ['a', 'a', 'b', 'c']) await spend(hash)
  await t.rejects(spend('e'), BUSY)
  quota.releaseAll('other', ['a'])
  await t.rejects(spend('e'), BUSY, 'each source has its own blobs')
  quota.releaseAll('site', ['a'])
  await spend('e')
  clock.ms = 999
  quota.renewAll('site', ['b', 'unknown'])
  t.throws(() => quota.check(1, 1), BUSY)
  clock.ms = 1000
  t.doesNotThrow(() => quota.check(1, 200))
  t.throws(() => quota.check(1, 201), BUSY, 'the renewed one still counts')
})

void t.test('a blob counts while it is written, and not after that has failed', async (t) => {
  const { quota, spend } = setUp()
  const { promise, reject } = Promise.withResolvers<void>()
  const writes = Array.from({ length: 3 }, () => spend('same', () => promise))
  await t.rejects(spend('same'), BUSY)
  reject(new Error('cut'))
  await Promise.allSettled(writes)
  t.doesNotThrow(() => quota.check(1, 300))
})

void t.test('the number of blobs is bounded too', async (t) => {
  t.throws(() => setUp().quota.check(300_001, 0), BUSY)
})
