import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { ROOT } from '../../scripts/package/files.ts'
import { runCommand } from '../real/command.ts'
import { asUser } from './built.ts'

/** Makes a repository of the last commit, because this one may be shallow or on no branch. */
const COPY = `git init -q repository && git -C "$1" archive HEAD | tar -xC repository && cd repository &&
  git add -A && git -c user.name=test -c user.email=test@example.com commit -qm test`
const skip = (await runCommand('git', ['rev-parse', 'HEAD'], { cwd: ROOT })).code !== 0 && 'needs a git clone'

t.test('npm install -g of a git URL gives the command', { skip }, async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'cst-git-'))
  t.teardown(() => rmSync(folder, { recursive: true }))
  await asUser(folder, 'sh', '-c', COPY, 'sh', ROOT)
  await asUser(folder, 'npm', 'install', '--global', '--prefix', folder, `git+file://${folder}/repository`)
  t.match(await asUser(folder, join(folder, 'bin/constellation'), 'version'), `(Node.js ${process.version})`)
})
