import { existsSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import t from 'tap'
import { seededRandom } from '../../seeded-random.ts'
import { currentProcess } from '../kernel/process.ts'
import { ClassicLevel } from '../node/level.ts'
import { sameInBoth } from './contract.ts'

// The name of the package would lead to the substitute.
const real = createRequire(import.meta.url)('../../../node_modules/classic-level/index.js')

t.test('random batches, ranges and reopenings give what LevelDB gives', async (t) => {
  await sameInBoth(t, async (folder) => {
    const Level = currentProcess() === undefined ? real.ClassicLevel : ClassicLevel
    const random = seededRandom(2)
    const bytes = () =>
      Uint8Array.from(
        { length: 1 + Math.floor(random() * 2) },
        () => [0, 10, 128, 255][Math.floor(random() * 4)],
      )
    const hex = (each?: Uint8Array) => each && Buffer.from(each).toString('hex')
    const seen = []
    for (let round = 0; round < 10; round++) {
      const db = new Level(join(folder, 'db'), { keyEncoding: 'view', valueEncoding: 'view' })
      await db.open()
      for (let step = 0; step < 10; step++) {
        const operations = ['put', 'put', 'del', 'put'].map((type) => ({
          type,
          key: bytes(),
          value: bytes(),
        }))
        await db.batch(operations, { sync: false })
        if (step === 5) await db.clear({ gte: bytes(), lt: bytes() })
        seen.push(hex(await db.get(bytes())), (await db.keys({ gte: bytes(), lt: bytes() }).all()).map(hex))
        seen.push(await Array.fromAsync(db.values({ gte: bytes(), lte: bytes(), limit: 3 }), hex))
      }
      await db.close()
    }
    return [...seen, existsSync(join(folder, 'db/CURRENT'))]
  })
})
