import { execFileSync, spawnSync } from 'node:child_process'
import { copyFileSync, mkdirSync, readFileSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { dropLibatomic } from '../../scripts/bundled-node/libatomic.ts'

const ROOT = join(import.meta.dirname, '../..')
const PACKAGE = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'))
const hasCompiler = process.platform === 'linux' && spawnSync('gcc', ['--version']).status === 0
const skip = hasCompiler ? false : 'not installed: gcc for Linux'

/** Four threads count across the border of 32 bits. With an argument it asks for another size. */
const COUNTER = `
  #include <pthread.h>
  #include <stdio.h>
  _Bool exchange(long, long *, long *, long *, int, int) __asm__("__atomic_compare_exchange");
  long size = 8, count = 4294000000;
  void *work(void *unused) {
    for (int i = 0; i < 500000; i++) {
      long seen = 0, next;
      do next = seen + 1; while (!exchange(size, &count, &seen, &next, 5, 5));
    }
    return unused;
  }
  int main(int argc, char **argv) {
    pthread_t threads[4];
    if (argc > 1) size = 4;
    for (int i = 0; i < 4; i++) pthread_create(&threads[i], 0, work, 0);
    for (int i = 0; i < 4; i++) pthread_join(threads[i], 0);
    printf("%ld", count);
  }
`

function compile(t: Test, input: string): string {
  const program = join(t.testdir(), 'program')
  execFileSync('gcc', ['-xc', '-', '-o', program, '-pthread', '-latomic', '-Wl,-z,now,-z,separate-code'], {
    input,
  })
  return program
}

t.test('a program counts right without libatomic', { skip }, async (t) => {
  const program = compile(t, COUNTER)
  const options = { encoding: 'utf8', timeout: 20_000, cwd: t.testdirName } as const
  t.match(execFileSync('ldd', [program], options), /libatomic/)
  dropLibatomic(program)
  t.notMatch(execFileSync('ldd', [program], options), /libatomic/)
  t.equal(execFileSync(program, options), '4296000000')
  t.match(spawnSync(program, ['other size'], options).signal, /SIGILL|SIGTRAP/)
  const once = readFileSync(program)
  dropLibatomic(program)
  t.ok(readFileSync(program).equals(once), 'a second time changes nothing')
})

t.test('a program that takes more from the library is refused', { skip }, async (t) => {
  const program = compile(t, COUNTER.replace('__atomic_compare_exchange', '__atomic_exchange'))
  const before = readFileSync(program)
  t.throws(() => dropLibatomic(program), { message: /takes __atomic_exchange from libatomic/ })
  t.ok(readFileSync(program).equals(before))
})

t.test('the calls of libatomic were looked at in the pinned Node', async (t) => {
  const decision = readFileSync(join(ROOT, 'docs/internals/adr/0003-node-26-from-npm.md'), 'utf8')
  t.match(decision, `In Node ${PACKAGE.devDependencies.node} every call`)
})

t.test('npm start leaves no shell between npm and Node, and says if Node is missing', async (t) => {
  const cwd = t.testdir({
    agent: { 'main.ts': 'console.log(process.ppid)' },
    scripts: { 'bundled-node': {} },
  })
  copyFileSync(join(ROOT, 'scripts/bundled-node/run.sh'), join(cwd, 'scripts/bundled-node/run.sh'))
  const run = (script: string) => spawnSync('sh', ['-c', PACKAGE.scripts[script]], { cwd, encoding: 'utf8' })
  for (const script of ['start', 'build', 'test'])
    t.match(run(script), { status: 1, stderr: /^The Node .* is missing: run `npm ci.*\n$/ }, script)
  mkdirSync(join(cwd, 'node_modules/node/bin'), { recursive: true })
  symlinkSync(process.execPath, join(cwd, 'node_modules/node/bin/node'))
  t.equal(run('start').stdout, `${process.pid}\n`, 'so the signals of npm reach it')
})
