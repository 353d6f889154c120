import { execFile } from 'node:child_process'
import { hash, randomBytes } from 'node:crypto'
import { readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { promisify } from 'node:util'
import t from 'tap'
import { BLOCK_BYTES, OutputPipe } from '../../../providers/helpers/output-pipe.ts'

/** Returns a function that runs a script as the helper's shell would, with the pipe's folder where it is on this machine. */
function shellOf(pipe: OutputPipe, script: string, ...args: string[]): () => Promise<unknown> {
  const {
    before,
    mounts: [{ Source, Target }],
  } = pipe.redirect({ command: [] })
  return () =>
    promisify(execFile)('sh', [
      '-c',
      `${before.replace(Target, () => `'${Source}'`)}\n${script}`,
      'sh',
      ...args,
    ])
}

for (const bytes of [0, 1, BLOCK_BYTES, 5 * BLOCK_BYTES + 7])
  t.test(`${bytes} bytes reach a slow sink whole, one block at a time`, async (t) => {
    const [folder, content] = [t.testdir(), randomBytes(bytes)]
    writeFileSync(join(folder, 'file'), content)
    const blocks: Buffer[] = []
    let isBusy = false
    const sink = async (block: Buffer) => {
      if (isBusy) throw new Error('the sink is still busy')
      isBusy = true
      await setImmediate()
      blocks.push(block)
      isBusy = false
    }
    {
      await using pipe = await OutputPipe.create(folder)
      await pipe.copyDuring(shellOf(pipe, 'cat "$1"', join(folder, 'file')), sink)
    }
    t.equal(hash('sha256', Buffer.concat(blocks)), hash('sha256', content))
    t.equal(blocks.length, Math.ceil(bytes / BLOCK_BYTES))
    t.same(readdirSync(folder), ['file'])
  })

t.test('a command that never opens the pipe ends the copy too', async (t) => {
  await using pipe = await OutputPipe.create(t.testdir())
  t.equal(await pipe.copyDuring(async () => 127, t.fail), 127)
})

t.test('a sink that fails ends a command that would write for ever', async (t) => {
  await using pipe = await OutputPipe.create(t.testdir())
  let ended: Promise<unknown>
  const run = () => (ended = shellOf(pipe, 'exec cat /dev/zero')())
  await t.rejects(
    pipe.copyDuring(run, () => Promise.reject(new Error('the disk is full'))),
    /the disk is full/,
  )
  await t.rejects(ended, { signal: 'SIGPIPE' })
})
