import { globSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import t from 'tap'

const ROOT = join(import.meta.dirname, '..')

// The linter has a rule for this, but it reads all dependencies for it.
t.test('no file of the program imports itself through others, not even for a type', async (t) => {
  const seen = new Set<string>()
  const circles: string[] = []
  const visit = (file: string, path: readonly string[]) => {
    if (path.includes(file)) circles.push([...path.slice(path.indexOf(file)), file].join(' → '))
    if (seen.has(file)) return
    seen.add(file)
    for (const [, target] of readFileSync(join(ROOT, file), 'utf8').matchAll(/ from '(\.[^']+\.tsx?)'$/gm))
      visit(join(dirname(file), target), [...path, file])
  }
  for (const file of globSync('{agent,consensus,discovery,providers,runtime}/**/*.{ts,tsx}', { cwd: ROOT }))
    visit(file, [])
  t.ok(seen.has('agent/agent.ts'))
  t.strictSame(circles, [])
})
