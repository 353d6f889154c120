import { execFileSync } from 'node:child_process'
import { readdirSync, readFileSync, realpathSync, statSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { replaceFile } from '../../runtime/atomic-file.ts'
import { moveIntoPlace as move, staleMountWarning } from '../../runtime/bound-file.ts'
import { bindFile, lacksMounts as skip } from '../bind-file.ts'

t.test(
  'a container that binds a single file gets each content, or a warning names it',
  { skip },
  async (t) => {
    const folder = realpathSync(t.testdir({ 'my app.conf': 'one', other: '1' }))
    const [file, other] = [join(folder, 'my app.conf'), join(folder, 'other')]
    const seen = await bindFile(t, file)
    for (const text of ['a longer text', 'short', '']) {
      await replaceFile(file, text, { move })
      t.equal(seen(), text)
    }
    t.equal(statSync(file).mode & 0o777, 0o600)
    t.equal(readdirSync(folder).length, 3, 'no temporary file is left')
    t.equal(await staleMountWarning(file), null)

    const { ino } = statSync(other)
    await replaceFile(other, '2', { move })
    t.not(statSync(other).ino, ino, 'a file that nobody binds is replaced atomically')

    await replaceFile(file, 'saved by an editor')
    t.match(await staleMountWarning(file), `"${file} in container", and still sees an old version`)
    t.equal(await staleMountWarning(other), null)
  },
)

t.test('a file that is itself a mount point, as one of a pool is, gets the content', { skip }, async (t) => {
  const cwd = t.testdir({ pooled: 'old', shown: '', next: 'renewed' })
  const code = `import { moveIntoPlace } from '${import.meta.resolve('../../runtime/bound-file.ts')}'; await moveIntoPlace('next', 'shown')`
  const script = 'mount --bind pooled shown && exec "$0" --input-type=module -e "$1"'
  execFileSync('unshare', ['-rm', 'sh', '-c', script, process.execPath, code], { cwd })
  t.equal(readFileSync(join(cwd, 'pooled'), 'utf8'), 'renewed')
  t.same(readdirSync(cwd), ['pooled', 'shown'])
})
