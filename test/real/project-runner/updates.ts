import type { Test } from 'tap'
import { abortable } from '../../../runtime/wait.ts'
import type { Bench } from './bench.ts'
import { file, ROUTED, server } from './files.ts'

const web = (mark: unknown, more: object = {}): string => file({ web: server(mark, { ...ROUTED, ...more }) })

/** A version that cannot be prepared any more holds up neither its successor nor the verdict on that. */
export async function outdated(t: Test, bench: Bench): Promise<void> {
  for (const mark of [1, 2, 3]) await bench.add(web(mark))
  bench.bundles.delete('b1')
  t.has(await bench.run(2, { prepare: [1, 2] }), { state: 'ready', running: 2 }, 'its files are gone')
  bench.pull = async (version) => {
    if (version === 2) throw new Error('no host has the image')
  }
  t.has(await bench.run(3, { prepare: [2, 3] }), { state: 'ready', running: 3 }, 'its image is gone')
  bench.pull = (version, signal) =>
    version === 3 ? abortable(new Promise(() => {}), signal) : Promise.reject(new Error('no such image'))
  const prepare = [3, await bench.add(web(4))]
  t.has(
    await bench.run(3, { prepare }),
    { state: 'failed', text: 'no such image', running: 3 },
    'it waits for ever',
  )
  t.same(await bench.running(), ['web 3'])
}
