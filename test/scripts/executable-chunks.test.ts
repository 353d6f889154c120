// @long: it needs the executable.
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname } from 'node:path'
import t from 'tap'
import { HEADER, openArchive } from '../../scripts/program/archive.ts'
import { compileChunk, MAIN_CHUNK, runChunks } from '../../scripts/program/chunks.ts'
import { executable } from '../real/executable.ts'

t.test('every chunk of the program loads, also those that no other test reaches', async (t) => {
  const file = await executable()
  const bytes = readFileSync(file)
  const archive = bytes.subarray(bytes.lastIndexOf('{', bytes.indexOf('.js":[0,')) - HEADER.bytes)
  const index = archive.toString(
    'latin1',
    HEADER.bytes,
    HEADER.bytes + archive.readUInt32LE(HEADER.indexBytesAt),
  )
  const read = openArchive(archive, file)
  // Those of agent/main.ts and of the guard would run a program.
  const names = Object.keys(JSON.parse(index)).filter((name) => !name.startsWith('./main'))
  const all = { source: `(load) => ${JSON.stringify(names)}.map((name) => load(name))`, cache: undefined }
  const builtin = createRequire(import.meta.url)
  const addon = createRequire(builtin.resolve('classic-level'))('node-gyp-build').path(
    dirname(builtin.resolve('classic-level')),
  )
  const sea = { getRawAsset: () => new Uint8Array(readFileSync(addon)).buffer }
  const require = (name: string) => (name === 'node:sea' ? sea : builtin(name))
  let count = 0
  const compile = (name: string) => {
    count++
    return compileChunk(name, name === MAIN_CHUNK ? all : read(name))
  }
  runChunks(compile, { require, filename: file, dirname: dirname(file) })
  t.equal(count, names.length + 1)
})
