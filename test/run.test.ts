// @long: run by `npm run test:long`

import { spawnSync } from 'node:child_process'
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import t from 'tap'

const ROOT = join(import.meta.dirname, '..')

/** What `npm test -- ARGS` prints, and its exit code, in a project that holds these test files. By default it names them all. */
function runTests(
  t: { testdir: () => string },
  files: Readonly<Record<string, string>>,
  args = Object.keys(files),
) {
  const folder = t.testdir()
  const head = "import { existsSync, writeFileSync } from 'node:fs'\nimport t from 'tap'\n"
  for (const [name, body] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true })
    writeFileSync(join(folder, name), `${head}${body}\n`)
  }
  symlinkSync(join(ROOT, 'node_modules'), join(folder, 'node_modules'))
  const command = [join(ROOT, 'test/run.ts'), ...args]
  const { stdout, status } = spawnSync(process.execPath, command, { cwd: folder, encoding: 'utf8' })
  return { status, output: stdout }
}

t.test('each file is in the short run or in the long one, and runs when it is named', async (t) => {
  const files = {
    'test/a/long.test.ts': '// @long\nt.pass()',
    'test/a/short.test.ts': "t.pass('// @long')",
    'test/real/short.test.ts': 't.pass()',
  }
  for (const [args, expected, end] of [
    [
      [],
      ['test/a/short.test.ts', 'test/real/short.test.ts'],
      'files left to `npm run test:long`: 1\n\n2 passed',
    ],
    [['--long'], ['test/a/long.test.ts'], 'files left to `npm test`: 2\n\n1 passed'],
    [['test/a/*.ts'], ['test/a/long.test.ts', 'test/a/short.test.ts'], '.test.ts\n\n2 passed'],
    [['test/a'], ['test/a/long.test.ts', 'test/a/short.test.ts'], '.test.ts\n\n2 passed'],
  ] as const) {
    await t.test(`npm test -- ${args}`, async (t) => {
      const { status, output } = runTests(t, files, [...args])
      t.strictSame(output.match(/(?<=^ok .* )test\S+$/gm)?.sort(), expected)
      t.ok(output.endsWith(`${end}, 0 failed\n`), 'the last lines', { output })
      t.equal(status, 0)
    })
  }
})

t.test('a file with a teardown does not end the next one, which is slow to load', async (t) => {
  const { status, output } = runTests(t, {
    'test/a/1.test.ts':
      "const open = setInterval(() => {}, 1000)\nt.teardown(() => clearInterval(open))\nt.test('x', async (t) => t.pass())",
    'test/a/2.test.ts':
      "await new Promise((done) => setTimeout(done, 100))\nt.test('y', async (t) => t.pass())",
  })
  t.notMatch(output, /FAILED/)
  t.match(output, /\n2 passed, 0 failed\n$/)
  t.equal(status, 0)
})

const START_PROCESS = "import { spawn } from 'node:child_process'\nspawn('true')\n"
/** Fails when it runs for the first time. */
const UNSTEADY = `t.test('outer', async (t) => {
  t.ok(true, 'before')
  t.test('inner', async (t) => {
    const seen = existsSync('seen')
    writeFileSync('seen', '')
    t.equal(seen, true, 'was here')
  })
})`

t.test('a file gets no second try', async (t) => {
  const { status, output } = runTests(t, {
    'steady.mjs': "t.ok(true)\nt.test('x', { skip: 'no x here' }, () => {})",
    'unsteady.mjs': START_PROCESS + UNSTEADY,
  })
  t.match(output, /\nskipped:\n {2}steady\.mjs: no x here\n/)
  t.match(output, /\nfailed:\n {2}unsteady\.mjs\n.*Subtest: outer\n.*Subtest: inner\n.*not ok 1 - was here\n/)
  t.match(output, /^ *\+false$/m, 'with its details')
  t.match(output, /\n2 passed, 1 failed\n$/)
  t.equal(status, 1)
})

t.test('with --no-skips, a file without a test fails', async (t) => {
  const files = { 'empty.mjs': '', 'waits.mjs': "t.test('waits', async () => {})" }
  const { status, output } = runTests(t, files, ['--no-skips', ...Object.keys(files)])
  t.equal(status, 1)
  t.match(output, /empty.mjs\n +not ok - the file has run no test\n\n0 passed, 1 failed/)
})

t.test('with --no-skips, only a listed reason excuses a test', async (t) => {
  const files = {
    'allowed.mjs': "t.test('x', { skip: 'needs ::1' }, () => {})",
    'lacking.mjs': "t.pass(); t.test('x', { skip: 'needs rsync' }, () => {})",
  }
  const { status, output } = runTests(t, files, ['--no-skips', ...Object.keys(files)])
  t.strictSame(output.match(/(?<=^FAILED .* )\S+$/gm), ['lacking.mjs'])
  t.match(output, /\nfailed:\n[\s\S]*needs rsync/)
  t.equal(status, 1)
})

t.test('a long file of scenes may outlast the time limit, unlike any other', async (t) => {
  const body = "// @long\nt.test('slow', () => new Promise((done) => setTimeout(done, 3000)))"
  const files = { 'test/a/slow.test.ts': body, 'test/world/slow.test.ts': body }
  const { output } = runTests(t, files, ['--timeout', '1', ...Object.keys(files)])
  t.match(output, /^FAILED .* test\/a\/slow\.test\.ts$/m)
  t.match(output, /^ok .* test\/world\/slow\.test\.ts$/m)
})

t.test('a failed assertion fails the run, and so does a process that dies', async (t) => {
  const { status, output } = runTests(t, {
    'before.mjs': "t.test('x', async (t) => t.ok(true))",
    'dies.mjs': "process.kill(process.pid, 'SIGKILL')",
    'test/dies-at-exit.mjs':
      "t.jobs = 1\nt.ok(true)\nprocess.on('exit', () => process.kill(process.pid, 'SIGKILL'))",
    'wrong.mjs': "t.ok(true)\nt.equal(1, 2, 'one is two')",
  })
  t.match(output, /^ {2}test\/dies-at-exit\.mjs$/m)
  t.match(output, /\nfailed:\n {2}dies\.mjs\n[\s\S]*\n {2}wrong\.mjs\n.*not ok 2 - one is two\n/)
  t.match(output, /\n3 passed, 3 failed\n$/)
  t.equal(status, 1)
})

t.test('the files behind one that cannot be loaded are run all the same', async (t) => {
  const { output } = runTests(t, {
    'a.mjs': "throw new Error('not loaded')",
    'b.mjs': "t.fail('b has run')",
  })
  t.match(output, /\n {2}b\.mjs\n.*not ok 1 - b has run\n/)
  t.match(output, /\n0 passed, 2 failed\n$/)
})

t.test('the files behind one that ends the root test are run all the same', async (t) => {
  const { output } = runTests(t, {
    'a.mjs': 't.pass(); t.end()',
    'b.mjs': "t.test('x', async (t) => t.fail('ran'))",
  })
  t.match(output, /\n {2}b\.mjs\n.*\n.*not ok 1 - ran\n/)
})

t.test('an uncaught error fails the test that is running, and no other', async (t) => {
  const { output } = runTests(t, {
    'a.mjs': "t.test('x', () => setTimeout(() => { throw new Error('late') }))",
    'b.mjs': "t.test('y', () => void Promise.reject(new Error('unheard')))",
    'c.mjs': "t.test('z', async (t) => t.pass())",
  })
  t.match(
    output,
    /Subtest: x\n.*not ok 1 - late\n[\s\S]*Subtest: y\n.*not ok 1 - unheard\n[\s\S]*\n1 passed, 2 failed\n$/,
  )
})

t.test('a file that sets up the root test has a process of its own', async (t) => {
  const tell = "\nt.test('x', { skip: 'pid ' + process.pid }, () => {})"
  const { output } = runTests(t, {
    'a.mjs': tell,
    'jobs.mjs': `t.jobs = 2${tell}`,
    'limit.mjs': `t.setTimeout(20_000)${tell}`,
    'z.mjs': tell,
  })
  const pids = output.match(/pid \d+/g) ?? []
  t.equal(pids[0], pids[3], 'the others share one')
  t.equal(new Set(pids).size, 3)
})

/** A file that runs `body` in a second process of the same command. */
const again = (body: string) => `import { spawnSync } from 'node:child_process'
if (process.env.AGAIN === '1') { ${body} }
else {
  const [node, ...args] = [process.execPath, ...process.execArgv, ...process.argv.slice(1)]
  process.exitCode = spawnSync(node, args, { stdio: 'inherit', env: { ...process.env, AGAIN: '1' } }).status
}`

t.test('a file that starts itself again, as those in a namespace do, counts', async (t) => {
  const fine = runTests(t, { 'fine.mjs': again("t.ok(true); t.test('x', { skip: 'no x here' }, () => {})") })
  t.match(fine.output, /\nskipped:\n {2}fine\.mjs: no x here\n/)
  t.match(fine.output, /\n1 passed, 0 failed\n$/)
  t.equal(fine.status, 0)
})

t.test('and fails with its own words', async (t) => {
  const { status, output } = runTests(t, {
    'wrong.mjs': again("t.ok(true); t.equal(1, 2, 'one is two')"),
  })
  t.match(output, /\nfailed:\n {2}wrong\.mjs\n.*not ok 2 - one is two\n/)
  t.match(output, /\n1 passed, 1 failed\n$/)
  t.equal(status, 1)
})

/** A file whose test runs `body`. */
const fileWith = (
  body: string,
) => `import { reportAtEnd, reportViolations, safety } from '${join(ROOT, 'test/safety.ts')}'
import { invariant } from '${join(ROOT, 'consensus/raft/types.ts')}'
t.test('outer', async (t) => {
  ${body}
})`

t.test('a violated safety invariant is listed apart', async (t) => {
  const observe = "reportAtEnd(t, 'one holder', () => ['a and b'])"
  const violating = {
    'after-many-failures.mjs': fileWith(
      "for (let i = 0; i < 9; i++) t.fail('slow'); t.fail(safety('one leader'))",
    ),
    'asserted.mjs': fileWith("t.same(['k'], [], safety('no write is lost'))"),
    'before-a-throw.mjs': fileWith(`${observe}; throw new Error('not within 1 ms')`),
    'before-a-timeout.mjs': fileWith(
      `${observe}; t.setTimeout(1); await new Promise((end) => setTimeout(end, 100))`,
    ),
    'never-asserted.mjs': fileWith(observe),
    'of-raft.mjs': fileWith("invariant(false, 'one vote in a term')"),
    'test/dies/killed.mjs': fileWith(
      "reportViolations(['two copies']); process.kill(process.pid, 'SIGKILL')",
    ),
    'test/sim/seeds.mjs': fileWith("t.fail('seed 7 failed')"),
  }
  const { status, output } = runTests(t, {
    ...violating,
    'slow.mjs': fileWith(
      "reportAtEnd(t, 'one holder', () => []); t.pass(safety('one leader')); t.fail('slow')",
    ),
  })
  const filesUnder = (heading: string) =>
    output
      .split(`\n${heading}:\n`)[1]
      ?.split('\n\n')[0]
      ?.match(/(?<=^ {2})\S+$/gm)
  t.strictSame(filesUnder('violated a safety invariant'), Object.keys(violating))
  t.strictSame(filesUnder('failed'), ['slow.mjs'])
  for (const told of ['safety: one leader', 'one holder: a and b', 'two copies']) t.match(output, told)
  t.match(output, /\n\d+ passed, [1-9]\d* failed\n$/)
  t.equal(status, 1)
})

t.test('a simulated test that cannot be loaded has failed, and has violated nothing', async (t) => {
  const { output } = runTests(t, {
    'test/sim/a.mjs': "t.test('a simulation', async (t) => t.pass())",
    'test/sim/b.mjs': 'undeclared()',
  })
  t.match(output, /\nfailed:\n {2}test\/sim\/b\.mjs\n[\s\S]*undeclared is not defined/)
  t.notMatch(output, /violated a safety invariant/)
})

t.test('an error within a simulation is a violation', async (t) => {
  const { output } = runTests(t, { 'test/sim/a.mjs': "t.test('a simulation', async () => undeclared())" })
  t.match(output, /\nviolated a safety invariant:\n {2}test\/sim\/a\.mjs\n/)
})

t.test('a pattern means what it seems to say', async (t) => {
  const wrong = [
    't.match({ list: [1] }, { list: [] })',
    't.match({ list: {} }, { list: [] })',
    't.has([1, 2], [1])',
    't.hasStrict({ a: [{ list: [1] }] }, { a: [{ list: [] }] })',
    't.match(new Set([1]), new Set())',
    't.match(new Map([[1, 2]]), new Map())',
    't.match({ meta: { a: 1 } }, { meta: {} })',
    "t.match({ err: 'no' }, { err: '' })",
    "t.match({ code: '' }, { code: 0 })",
    "t.match({ status: 'unhealthy' }, { status: 'healthy' })",
    't.throws(() => { throw { nodes: [1] } }, { nodes: [] })',
    'await t.rejects(Promise.reject({ nodes: [1] }), { nodes: [] })',
  ]
  const right = [
    't.match({ list: [], meta: {}, more: 1 }, { list: [], meta: {}, absent: undefined })',
    "t.match([{ a: 1, b: 2 }, { c: 3 }, [4], 'x1'], [{ a: 1 }, Object, Array, /x/])",
    "t.match({ err: 'no such key' }, { err: 'such' })",
  ]
  const { output } = runTests(t, { 'right.mjs': right.join('\n'), 'wrong.mjs': wrong.join('\n') })
  t.match(output, /^ok .* right\.mjs$/m)
  t.equal(output.split('\n').at(-2), `${right.length} passed, ${wrong.length} failed`)
})

t.test('the folder of a test is removed after its teardowns', async (t) => {
  const body = "const folder = t.testdir(); t.teardown(() => writeFileSync(folder + '/last', '')); t.pass()"
  const { status, output } = runTests(t, {
    'test/a/root.test.ts': body,
    'test/a/nested.test.ts': `let kept
      t.test('x', async (t) => t.test('y', async (t) => { ${body}; kept = folder }))
      t.test('z', async (t) => t.notOk(existsSync(kept)))`,
  })
  t.equal(status, 0, 'the teardowns could write', { output })
})

t.test('the folder of a test is removed although something still writes there', async (t) => {
  const { status, output } = runTests(t, {
    'test/a/late.test.ts': `let folder
      t.test('x', async (t) => {
        folder = t.testdir({ first: '' })
        const endMs = Date.now() + 200
        const write = (count) => {
          try { writeFileSync(folder + '/' + count, '') } catch {}
          if (Date.now() < endMs) setImmediate(write, count + 1)
        }
        write(0)
      })
      t.test('y', async (t) => t.notOk(existsSync(folder)))`,
  })
  t.equal(status, 0, 'the removal is tried again', { output })
})

t.test('the results of a file that fills the pipe do not count for the next one', async (t) => {
  const files = {
    'test/a/1.test.ts': "t.comment('x'.repeat(4_000_000))\nt.pass()",
    'test/a/2.test.ts': 't.pass()',
  }
  t.match(runTests(t, files, ['--no-skips']), { status: 0 })
})
