import { globSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import t from 'tap'
import { ROOT } from '../../docs/pages.ts'

const read = (file: string): string => readFileSync(join(ROOT, file), 'utf8')

/** Returns the files that Node loads for this one. An `import type` loads nothing. */
function loadedBy(entry: string): Set<string> {
  const files = new Set([entry])
  for (const file of files)
    for (const [, path] of read(file).matchAll(
      /(?:^(?:import|export) (?!type )[^']*? from |import\()'(\.[^']+\.ts)'/gm,
    ))
      files.add(join(dirname(file), path))
  return files
}

t.test('a helper that runs from source gets every file that it imports', async (t) => {
  const mounted = globSync('{agent,providers}/**/*.ts', { cwd: ROOT })
    .flatMap((file) => [...read(file).matchAll(/ownProgram\(\s*[\w.#]+,\s*('[^)]+)\)/g)])
    .map(([, list]) => [...list.matchAll(/'([^']+)'/g)].map(([, path]) => path))
  t.ok(mounted.length >= 5)
  for (const paths of mounted) {
    const isMounted = (file: string) =>
      ['runtime', ...paths].some((path) => `${file}/`.startsWith(`${path}/`))
    t.same(
      [...loadedBy(`${paths[0]}/main.ts`)].filter((file) => !isMounted(file)),
      [],
      paths[0],
    )
  }
})
