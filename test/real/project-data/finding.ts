import { mkdirSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import type { Test } from 'tap'
import { NEVER } from '../../providers/projects/data/on-engines/host.ts'
import type { RealHost } from './hosts.ts'

/** How a host learns through the engine what lies at its paths. */
export function findingScenarios(t: Test, n1: RealHost): void {
  t.test('many paths are told apart in one container', async (t) => {
    const root = n1.folder('many')
    const at = (name: string): string => join(root, name)
    for (const name of ['large', 'empty', 'disk/lost+found']) mkdirSync(at(name), { recursive: true })
    writeFileSync(at('large/file'), Buffer.alloc(20 << 20))
    symlinkSync(at('large'), at('link'))
    symlinkSync(at('nowhere'), at('dangling'))
    const present = { large: 'filled', empty: 'empty', 'large/file': 'file', disk: 'empty', link: 'filled' }
    const expected = new Map(Object.entries(present).map(([name, content]) => [at(name), content]))
    const paths = [at('larg'), ...expected.keys(), at('large 2'), at('dangling')]
    const before = readdirSync(root)
    const since = Date.now() / 1000
    t.same(await n1.storage.lookAll(paths, NEVER), expected)
    const filters = { event: ['create'], label: ['io.constellation.data-access'] }
    const created = await n1.storage.call(NEVER, async (docker) =>
      text(await docker.getEvents({ since, until: Date.now() / 1000, filters })),
    )
    t.equal(created.trim().split('\n').length, 1)
    const absent = Array.from({ length: 70 }, (_, index) => at(`absent-${index}`))
    for (const missing of [absent, [at('large/file/below')], [at('large ')], [at('large\n2')]])
      t.same(await n1.storage.existing([...missing, ...paths], NEVER), new Set(expected.keys()))
    t.same(readdirSync(root), before)
  })
}
