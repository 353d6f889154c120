import t from 'tap'
import { run } from '../../scripts/package/files.ts'
import { runCommand } from '../real/command.ts'
import { missingPrograms } from '../real/dns-tools.ts'
import { ARCHITECTURE, built } from './built.ts'

const DEB = built(`_${ARCHITECTURE}.deb`)

t.test(
  'the copyright file has the licences of all that the program contains (Debian Policy 12.5)',
  async (t) => {
    const extract = 'dpkg-deb --fsys-tarfile "$0" | tar -xO ./usr/share/doc/constellation/copyright'
    const text = await run('sh', ['-c', extract, DEB])
    for (const part of ['== fastify ', 'The LevelDB Authors', 'Node.js contributors'])
      t.ok(text.includes(part), part)
  },
)

t.test(
  'lintian has no error and no warning',
  { skip: missingPrograms({ lintian: 'lintian' }) },
  async (t) => {
    const args = ['--fail-on', 'error,warning', DEB]
    t.match(await runCommand('lintian', args, { timeoutMs: 500_000 }), { code: 0, out: '' })
  },
)
