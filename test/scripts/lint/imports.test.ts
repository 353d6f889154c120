import t from 'tap'
import { importProblems } from '../../../scripts/lint/imports.ts'

const problemsOf = (files: Record<string, string>) => importProblems(new Map(Object.entries(files)))
const valueImports = (path: string) => [
  `import { x } from '${path}'`,
  `import {\n  type X,\n  x,\n} from '${path}'`,
  `import '${path}'`,
  `export { x } from '${path}'`,
  `const load = () => import('${path}')`,
  `const load = onFirstUse<typeof import('${path}')>(import.meta, '${path}')`,
]

t.test('a cycle is found, whichever kind of import closes it', async (t) => {
  for (const text of [...valueImports('./a.ts'), "import type { X } from './a.ts'"])
    t.strictSame(
      problemsOf({ 'runtime/a.ts': "import { b } from './b.ts'", 'runtime/b.ts': text }),
      ['import cycle: runtime/a.ts → runtime/b.ts → runtime/a.ts'],
      text,
    )
})

t.test('a layer of the agent imports values only from below, and types from anywhere', async (t) => {
  for (const text of [...valueImports('../http/a.ts'), ...valueImports('../run.ts')])
    t.match(problemsOf({ 'agent/config/b.ts': text }), [/imports a value from the higher layer/], text)
  for (const text of [...valueImports('../config/a.ts'), "import type { X } from '../cli/a.ts'"])
    t.strictSame(problemsOf({ 'agent/http/b.ts': text }), [], text)
  t.strictSame(problemsOf({ 'agent/run.ts': "import { x } from './features/all.ts'" }), [])
})

t.test('a new folder of the agent needs a place among the layers', async (t) => {
  t.match(problemsOf({ 'agent/new/a.ts': '' }), [/is in no layer/])
})

t.test('a part of projects imports only from itself and from lower floors, also for types', async (t) => {
  const problemsWith = (part: string) =>
    [...valueImports(`../${part}/a.ts`), `import type { X } from '../${part}/a.ts'`].map(
      (text) => problemsOf({ 'providers/projects/schedule/b.ts': text }).length,
    )
  for (const part of ['runner', 'images']) t.strictSame(new Set(problemsWith(part)), new Set([1]), part)
  for (const part of ['model', 'schedule']) t.strictSame(new Set(problemsWith(part)), new Set([0]), part)
  t.match(problemsOf({ 'providers/projects/new/a.ts': '' }), [/is on no floor/])
})

t.test('the library for helper containers imports none of its users', async (t) => {
  for (const text of [...valueImports('../pools/a.ts'), "import type { X } from '../guard/a.ts'"])
    t.match(problemsOf({ 'providers/helpers/b.ts': text }), [/may import only/], text)
  for (const text of ['./a.ts', '../docker/engine/a.ts', '../../runtime/a.ts'].flatMap(valueImports))
    t.strictSame(problemsOf({ 'providers/helpers/b.ts': text }), [], text)
})

t.test('the backend for etcd is imported only on demand', async (t) => {
  t.match(problemsOf({ 'consensus/a.ts': "import { x } from './etcd/b.ts'" }), [/use import\(\)/])
  t.strictSame(problemsOf({ 'consensus/a.ts': "await import('./etcd/b.ts')" }), [])
  t.strictSame(problemsOf({ 'consensus/etcd/a.ts': "import { x } from './b.ts'" }), [])
})
