import t from 'tap'
import { excluding } from '../../../../../agent/features/sources/push/exclude.ts'
import { walk } from '../../../../../agent/features/sources/push/walk.ts'
import { LACKS_GIT, Repository } from '../../../../real/files/git-server.ts'
import { folderWith } from './folder.ts'

const PATHS = [
  ...[
    'a.log',
    '.b.log',
    'alog',
    'logs/a.log',
    'logs/old/b.txt',
    'src/logs',
    'src/a.ts',
    'src/b.ts',
    'src/c.ts',
  ],
  ...['src/deep/er/a.ts', 'src/node_modules/x/y', 'node_modules/z', 'a+b (1).txt', '!x', '*', '[', 'ü/ä.md'],
]
const PATTERNS = [
  ...[
    '*.log',
    '/*.log',
    'logs',
    'logs/',
    '/logs',
    'logs/*',
    'logs/**',
    'logs/*/',
    'src/*.ts',
    'src/**/a.ts',
    '**/x/y',
  ],
  ...[
    'node_modules',
    '/node_modules/',
    '[ab].ts',
    '[!ab].ts',
    '[a-b].ts',
    '?.ts',
    'src?a.ts',
    'a+b (1).txt',
    '\\!x',
  ],
  ...['\\*', '\\[', '.*', 'ü', 'a**g', '*', 'src/*', '*/'],
]

void t.test('a pattern leaves out what git leaves out', { skip: LACKS_GIT }, async (t) => {
  const folder = folderWith(t, Object.fromEntries(PATHS.map((path) => [path, ''])))
  const repository = new Repository(folder)
  for (const pattern of PATTERNS) {
    const byGit = repository.git('ls-files', '-z', '--others', `--exclude=${pattern}`).split('\0')
    const { files } = walk(folder, excluding([pattern]), () => {})
    t.strictSame(files.map(({ path }) => path).sort(), byGit.filter(Boolean).sort(), pattern)
  }
})

void t.test('./ in front counts from the top, as the shell completes it', async (t) => {
  t.strictSame(
    ['logs', 'src/logs'].map((path) => excluding(['./logs'])(path, true)),
    [true, false],
  )
})

void t.test('what is no pattern is refused', async (t) => {
  t.throws(() => excluding(['!keep']), /cannot take another back/)
  t.throws(() => excluding(['[z-a]']), /lower end/)
})
