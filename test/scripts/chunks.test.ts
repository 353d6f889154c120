import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { bundleProgram } from '../../scripts/build.ts'
import { openArchive } from '../../scripts/program/archive.ts'
import { type Chunk, compileChunk, runChunks } from '../../scripts/program/chunks.ts'
import { linkChunk } from '../../scripts/program/link.ts'
import { allocator } from '../../scripts/program/memory.ts'
import { notePosition, packArchive } from '../../scripts/program/pack.ts'

t.test('a chunk is compiled when it is first imported, and runs once', async (t) => {
  const folder = t.testdir({
    'main.ts': `
      import path, * as paths from 'node:path'
      import { runs } from './shared.ts'
      const once = onFirstUse<typeof import('./later.ts')>(import.meta, './later.ts')
      const { report } = require('node:test')
      report({ first: [path.sep, paths.sep, runs.length, 'import("größe")'], once, later: () => import('./later.ts') })`,
    'shared.ts': `export const runs: number[] = []; runs.push(1)`,
    'later.ts': `import { runs } from './shared.ts'; export const only = () => [runs.length, 'late text']`,
  })
  const chunks = await bundleProgram(join(folder, 'main.ts'))
  let compiled = ''
  const compile = (name: string) => {
    const chunk = chunks.get(name) as Chunk
    compiled += chunk.source
    return compileChunk(name, chunk)
  }
  const { promise, resolve: report } = Promise.withResolvers<{
    first: unknown
    once(): unknown
    later(): Promise<{ only(): unknown }>
  }>()
  const require = (name: string) => (name === 'node:test' ? { report } : process.getBuiltinModule(name))
  runChunks(compile, { require, filename: '', dirname: '' })
  const { first, once, later } = await promise
  t.same(first, ['/', '/', 1, 'import("größe")'])
  t.notMatch(compiled, /late text/)
  t.same((await later()).only(), [1, 'late text'])
  t.equal(once(), await later(), 'onFirstUse gets the same, without waiting')
})

t.test('TLS is loaded where a name from it is used', async (t) => {
  const source = linkChunk(
    'import{connect as open,Server}from"node:tls";globalThis.use=()=>[open(),{open}.open(),new Server instanceof Server];',
  ).replace('globalThis.use=', 'require("keep").use=')
  const [kept, required]: [{ use?: () => unknown }, string[]] = [{}, []]
  const require = (name: string) => {
    required.push(name)
    return name === 'keep' ? kept : { connect: () => 1, Server: class {} }
  }
  runChunks((name) => compileChunk(name, { source, cache: undefined }), {
    require,
    filename: '',
    dirname: '',
  })
  t.strictSame(required, ['keep'])
  t.strictSame(kept.use?.(), [1, 1, true])
  t.strictSame(required, ['keep', 'node:tls'])
})

t.test('this Node can make glibc give memory back', { skip: process.platform !== 'linux' }, async (t) => {
  const malloc = allocator()
  t.ok(malloc)
  t.doesNotThrow(() => malloc?.mergeWhenFreed())
  t.doesNotThrow(() => malloc?.trim())
})

t.test('an exported variable that changes later stops the build', async (t) => {
  for (const change of ['count++', 'count+=1', '[count]=[1]', '({a:count=2}={})'])
    t.throws(() => linkChunk(`var count=0;function add(){${change}}export{count,add};`), {
      message: /"count" changes/,
    })
  t.doesNotThrow(() => linkChunk('var Kind;(k=>{k.A=1})(Kind||(Kind={}));export{Kind};'))
})

t.test('chunks are read from the executable, and from the mapped asset if that fails', async (t) => {
  const archive = packArchive(new Map([['./a.js', { source: 'text', cache: Buffer.from('code') }]]))
  const folder = t.testdir({ loader: 'x'.repeat(200), short: '' })
  const file = join(folder, 'executable')
  writeFileSync(file, Buffer.concat([Buffer.alloc(7), archive]))
  notePosition(file, archive)
  const mapped = readFileSync(file).subarray(7)
  mapped.write('TEXT', mapped.lastIndexOf('text'))
  const read = (name: string) => {
    const { source, cache } = openArchive(mapped, join(folder, name))('./a.js')
    return `${source} ${cache}`
  }
  t.equal(read('executable'), 'text code')
  for (const name of ['loader', 'short', 'missing']) t.equal(read(name), 'TEXT code', name)
  t.throws(() => openArchive(mapped, file)('./b.js'), { message: /no chunk "\.\/b\.js"/ })
})
