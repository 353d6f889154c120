import { once } from 'node:events'
import fs from 'node:fs'
import fsp from 'node:fs/promises'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { pipeline } from 'node:stream/promises'
import t from 'tap'
import { FileLock } from '../../../runtime/file-lock.ts'
import { seededRandom } from '../../seeded-random.ts'
import { outcome, sameInBoth } from './contract.ts'

const NAMES = ['a', 'b', 'a/a', 'a/b', 'b/a', 'a/a/b', 'c']

function shape(stats) {
  const kind = stats.mode & fs.constants.S_IFMT
  return stats.isFile() ? [kind, stats.size, stats.nlink] : kind
}

/** Each gets two paths, a relative one, and a number. */
const CALLS: Record<string, (a: string, b: string, target: string, n: number) => Promise<unknown>> = {
  writeFile: (a, _, target) => fsp.writeFile(a, target),
  create: (a, _, target) => fsp.writeFile(a, target, { flag: 'wx' }),
  appendFile: (a, _, target) => fsp.appendFile(a, target),
  readFile: (a) => fsp.readFile(a, 'latin1'),
  truncate: (a, _b, _target, n) => fsp.truncate(a, n),
  mkdir: (a) => fsp.mkdir(a),
  rename: (a, b) => fsp.rename(a, b),
  link: (a, b) => fsp.link(a, b).catch(() => 'refused'),
  symlink: (a, _, target) => fsp.symlink(target, a),
  readlink: (a) => fsp.readlink(a),
  unlink: (a) => fsp.unlink(a),
  rmdir: (a) => fsp.rmdir(a),
  rm: (a) => fsp.rm(a, { recursive: true }),
  stat: (a) => fsp.stat(a).then(shape),
  lstat: (a) => fsp.lstat(a).then(shape),
  readdir: (a) => fsp.readdir(a),
  async overwrite(a, _b, target, n) {
    await using file = await fsp.open(a, 'r+')
    await file.write(target, n)
    return (await file.read(Buffer.alloc(4), 0, 4, 1)).buffer.toString('latin1')
  },
}

t.test('3,000 random calls on a few names have the same results and errors', async (t) => {
  const seen = await sameInBoth(t, async (folder) => {
    const random = seededRandom(1)
    const pick = (list: readonly string[]) => list[Math.floor(random() * list.length)]
    const results = []
    for (let count = 0; count < 3000; count++) {
      const [call, a, b, target, n] = [
        pick(Object.keys(CALLS)),
        pick(NAMES),
        pick(NAMES),
        pick(NAMES),
        Math.floor(random() * 9),
      ]
      const result = await outcome(() => CALLS[call](join(folder, a), join(folder, b), target, n))
      results.push(`${count} ${call} ${a} ${b} ${target}: ${JSON.stringify(result)}`)
    }
    return results
  })
  for (const code of ['ENOENT', 'EEXIST', 'ENOTDIR', 'EISDIR', 'ENOTEMPTY', 'ELOOP', 'EINVAL'])
    t.ok(
      seen.some((line) => line.includes(code)),
      `some call meets ${code}`,
    )
})

t.test('streams, handles, patterns, modes and the words of an error', async (t) => {
  await sameInBoth(t, async (folder) => {
    const at = (name: string) => join(folder, name)
    const first = await fsp.mkdir(at('x/y/z'), { recursive: true, mode: 0o700 })
    await pipeline(Readable.from(['one', 'two']), fs.createWriteStream(at('x/y/streamed'), { mode: 0o600 }))
    await fsp.writeFile(at('x/iterated'), Readable.from(['a', 'b']))
    await fsp.copyFile(at('x/y/streamed'), at('x/copy'))
    await fsp.utimes(at('x/copy'), 1000, 2000)
    await fsp.symlink('x/y', at('link'))
    const handle = await fsp.open(at('x/copy'))
    await fsp.writeFile(at('x/y/z/only'), '')
    const opened = fs.opendirSync(at('x/y/z'))
    return [
      first === at('x'),
      await text(fs.createReadStream(at('link/streamed'), { start: 1, end: 4 })),
      await text(handle.createReadStream()),
      fs.readFileSync(at('link/../x/iterated'), 'utf8'),
      fs.realpathSync(at('link/z')) === at('x/y/z'),
      ['x/y', 'x/copy'].map((name) => fs.statSync(at(name)).mode),
      fs.statSync(at('x/copy'), { bigint: true }).mtimeNs,
      fs.statSync(at('none'), { throwIfNoEntry: false }),
      [opened.readSync()?.name, opened.readSync(), opened.closeSync()],
      fs.readdirSync(at('x'), { recursive: true }).sort(),
      fs.readdirSync(folder, { withFileTypes: true }).map((entry) => [entry.name, entry.isSymbolicLink()]),
      fs.globSync(['x/*/s*', 'x/**/z', 'none/*'], { cwd: folder }).sort(),
      fs.globSync(at('x/{copy,none}')).length,
      await fsp.rename(at('none'), at('other')).catch(({ message }) => message.replaceAll(folder, '')),
      await outcome(() => fsp.rm(at('x'))),
      await outcome(() => fsp.rm(at('none'), { force: true })),
      await outcome(() => fsp.mkdir(at('x/copy/below'), { recursive: true })),
    ]
  })
})

t.test('a folder is copied without what a filter refuses', async (t) => {
  await sameInBoth(t, async (folder) => {
    fs.mkdirSync(join(folder, 'from/inner'), { recursive: true })
    for (const name of ['kept', 'LOCK']) fs.writeFileSync(join(folder, 'from/inner', name), name)
    const to = join(folder, 'to')
    await fsp.cp(join(folder, 'from'), to, { recursive: true, filter: (path) => !path.endsWith('/LOCK') })
    return [fs.readdirSync(to, { recursive: true }).sort(), fs.readFileSync(join(to, 'inner/kept'), 'utf8')]
  })
})

t.test('a watcher of a folder hears of a new name', async (t) => {
  await sameInBoth(t, async (folder) => {
    const watcher = fs.watch(folder)
    fs.mkdirSync(join(folder, 'new'))
    return await once(watcher, 'change').finally(() => watcher.close())
  })
})

t.test('a file has one lock at a time', async (t) => {
  await sameInBoth(t, async (folder) => {
    const [first, second, path] = [new FileLock(), new FileLock(), `${folder}/lock`]
    const taken = [await first.take(path), await second.take(path), await second.take(path)]
    first.release()
    taken.push(await second.take(path), await first.take(path))
    second.release()
    return taken
  })
})
