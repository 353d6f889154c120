import { mkdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { DefinitionStore } from '../../../discovery/health/definition-store.ts'
import { until } from '../../until.ts'
import { t } from '../../world/tap.ts'
import { capturedLog } from '../mesh/cluster.ts'
import { tempDir } from '../temp-dir.ts'

t.test('definitions that could not be written are written when there is room again', async (t) => {
  const dataDir = join(tempDir(t), 'data')
  await writeFile(dataDir, 'in the way')
  const { lines, log } = capturedLog()
  const store = new DefinitionStore({ dataDir, retryMs: 10 }, { log })
  store.save([])
  await t.rejects(store.flush(), { code: 'HLT_FILE_FAILED' })
  t.match(lines.at(-1), { level: 50, file: join(dataDir, 'checks.json') })
  await rm(dataDir)
  await mkdir(dataDir, { recursive: true })
  await until(async () => (await readFile(store.path, 'utf8').catch(() => '')) !== '', {
    why: 'they are written',
  })
  t.same(await store.load(), [])
  await store.flush()
})
