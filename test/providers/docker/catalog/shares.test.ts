import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { type Share, Shares } from '../../../../providers/docker/catalog/shares.ts'
import { memoryLog } from '../../../discovery/health/fixtures.ts'

async function opened(dataDir: string) {
  const shares = new Shares({ dataDir }, memoryLog())
  await shares.start()
  return shares
}

t.test('shares outlast the agent, and each project replaces only its own', async (t) => {
  const dataDir = t.testdir()
  const first = await opened(dataDir)
  await first.set(
    'shop',
    new Map<string, Share>([
      ['a', 'none'],
      ['b', { canary: 10 }],
    ]),
  )
  await first.set('blog', new Map([['c', 'none']]))
  await first.set('shop', new Map([['b', { canary: 20 }]]))
  const second = await opened(dataDir)
  t.same(
    ['a', 'b', 'c'].map((id) => second.of(id)),
    [undefined, { canary: 20 }, 'none'],
  )

  writeFileSync(join(dataDir, 'shares.json'), '{')
  t.equal((await opened(dataDir)).of('c'), undefined, 'a damaged file does not stop the agent')
})
