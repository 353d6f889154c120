import { PassThrough } from 'node:stream'
import { copyOutput } from '../../../../providers/docker/engine/process-output.ts'
import { until } from '../../../until.ts'
import { t } from '../../../world/tap.ts'

t.test('a slow reader holds up a running process, but not the rest of one that has ended', async (t) => {
  const socket = new PassThrough({ objectMode: true })
  for (let count = 0; count < 20; count++) socket.write(Buffer.alloc(100_000))
  socket.end()
  const reader = Promise.withResolvers<void>()
  const seen = { looks: 0, bytes: 0, isRunning: true }
  const isRunning = async (): Promise<boolean> => ++seen.looks > 0 && seen.isRunning
  const copied = copyOutput({ socket, isRunning }, true, async (_, { length }) => {
    await reader.promise
    seen.bytes += length
  })
  await until(() => seen.looks >= 2)
  t.ok(socket.readableLength + socket.writableLength >= 18, 'its output waits in the engine')
  seen.isRunning = false
  await until(() => socket.readableEnded)
  reader.resolve()
  await copied
  t.equal(seen.bytes, 2_000_000)
})

t.test('output that ends within a piece is an error', async (t) => {
  const socket = new PassThrough().end(Buffer.from([1, 0, 0, 0, 0, 0, 0, 9, 65]))
  await t.rejects(
    copyOutput({ socket, isRunning: async () => false }, false, async () => {}),
    /too early/,
  )
})
