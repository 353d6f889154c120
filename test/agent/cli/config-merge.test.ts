import { chmodSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { parse } from 'yaml'
import { runInProcess } from './run.ts'

const SHIPPED = readFileSync(new URL('../../../systemd/constellation.yaml', import.meta.url), 'utf8')

function fileWith(t: Test, text: string) {
  const file = join(t.testdir(), 'c.yaml')
  writeFileSync(file, text)
  return {
    file,
    text: () => readFileSync(file, 'utf8'),
    merge: (input: string, ...flags: string[]) =>
      runInProcess(['config', 'merge', '-', '--config', file, ...flags], { input }),
  }
}

t.test('settings are written once, and comments and the mode stay', async (t) => {
  const { file, text, merge } = fileWith(t, SHIPPED)
  chmodSync(file, 0o640)
  const patch =
    '{"node": {"priority": 5, "meta": {"zone": "a"}}, "log": {"level": "debug"}, "dns": {"domain": null}}'
  const changed = ['node.priority', 'node.meta', 'log.level', 'dns.domain']
  t.match(await merge(patch, '--dry-run'), { code: 0, out: `would change: ${changed.join(', ')}\n` })
  t.equal(text(), SHIPPED)
  t.same(JSON.parse((await merge(patch, '--json')).out), { changed })
  t.same(parse(text()).node, { priority: 5, meta: { zone: 'a' } })
  t.same(parse(text()).dns, { listen: '127.0.0.1:8600' })
  t.match(text(), '\nlog:\n  level: "debug"\n')
  t.same(text().match(/#.*/g), SHIPPED.match(/#.*/g))
  const { ino, mode } = statSync(file)
  t.equal(mode & 0o777, 0o640)
  t.match(await merge(patch), { code: 0, out: 'nothing to change\n' })
  t.equal(statSync(file).ino, ino, 'the file is not written again')
})

t.test('what becomes of sections, switches and values', async (t) => {
  for (const [before, patch, after] of [
    ['', 'log: { level: warn }', 'log: { level: warn }'],
    ['log: { level: warn }', '', 'log: { level: warn }'],
    ['log: { level: warn }', 'log:', 'log: { level: warn }'],
    ['node: { meta: { a: x } }', 'node: { meta: { b: y } }', 'node: { meta: { b: y } }'],
    ['node: { name: "1.1" }', 'node: { name: "1.10" }', 'node: { name: "1.10" }'],
    [
      'node: { name: a }',
      '{ node: { name: &x a }, cluster: { name: *x } }',
      '{ node: { name: a }, cluster: { name: a } }',
    ],
    ['', 'providers: { docker: {} }', 'providers: { docker: {} }'],
    ['providers: { docker: false }', 'providers: { docker: {} }', 'providers: { docker: {} }'],
    [
      'providers: { docker: true }',
      'providers: { docker: { projects: true } }',
      'providers: { docker: { projects: true } }',
    ],
    [
      'providers: { docker: { projects: true } }',
      'providers: { docker: true }',
      'providers: { docker: { projects: true } }',
    ],
    [
      'providers: { docker: { projects: true } }',
      'providers: { docker: false }',
      'providers: { docker: false }',
    ],
    [
      '{ no_such: 1, log: { level: loud } }',
      '{ no_such: null, log: { level: info } }',
      'log: { level: info }',
    ],
  ] as const) {
    await t.test(`${before} + ${patch}`, async (t) => {
      const { text, merge } = fileWith(t, before)
      t.match(await merge(patch), { code: 0 })
      t.strictSame(parse(text()), parse(after))
      t.equal((await merge(patch)).out, 'nothing to change\n')
    })
  }
})

t.test('a mistake changes nothing', async (t) => {
  const { text, merge } = fileWith(t, SHIPPED)
  for (const [patch, err] of [
    ['log: { level: loud }', /log\.level: .*loud.* allowed/],
    ['log: { levle: info }', /did you mean "level"/],
    ['log: 1', /not a mapping/],
    ['log: [', /standard input:1/],
    ['- log', /not one mapping/],
    ['log: {}\n---\nnode: {}', /not one mapping/],
    ['log: &a { level: *a }', /standard input:1/],
  ] as const) {
    t.match(await merge(patch), { code: 78, err }, patch)
    t.equal(text(), SHIPPED)
  }
})

t.test('text that looks like a number stays as it was typed', async (t) => {
  for (const typed of ['0815', '007', '01', '+49', '12345678901234567890', '1.10', '1e3', '0x1F', '.5']) {
    const before = `node:\n  meta:\n    a: ${typed}\n`
    const { text, merge } = fileWith(t, before)
    t.match(await merge('log: { level: warn }'), { code: 0 })
    t.equal(text(), `${before}log:\n  level: warn\n`)
    await merge(`node: { meta: { a: ${Number(typed)} } }`)
    t.match(await merge(`node: { meta: { a: ${typed} } }`), { out: 'changed: node.meta\n' })
    t.equal(text(), `${before}log:\n  level: warn\n`, 'also from the patch')
  }
  const { text, merge } = fileWith(t, 'cluster:\n  name: 0815\nnode:\n  meta:\n    007: a\n    7: b\n')
  await merge('node: { name: 007 }')
  t.equal(text(), 'cluster:\n  name: 0815\nnode:\n  meta:\n    007: a\n    7: b\n  name: 007\n')
})

t.test('null does not take a whole section away, and says so', async (t) => {
  const { text, merge } = fileWith(t, SHIPPED)
  t.match(await merge('\ndns: null'), { code: 78, err: /standard input:2: dns: .*listen, domain/ })
  t.match(await merge('dns:\n  # listen: 127.0.0.1:53'), { code: 0, out: 'nothing to change\n' })
  t.equal(text(), SHIPPED)
})

t.test('a mistake is shown where it was made', async (t) => {
  const { file, merge } = fileWith(t, 'node:\n  name: a\nlog:\n  level: loud\n')
  const { err } = await merge('node:\n  priority: x\n  meta:\n    a: b\n    c: []\nnosuch: 1')
  t.match(err, 'standard input:2: node.priority: ')
  t.match(err, 'standard input:5: node.meta.c: ')
  t.match(err, 'standard input:6: nosuch: ')
  t.match(err, `${file}:4: log.level: `)
})

t.test('the comments of a removed setting stay', async (t) => {
  const before = 'node:\n  # 1\n  name: a # 2\n  # 3\n  priority: 5\n  # 4\n# 5\ndata_dir: /a\n'
  for (const patch of [
    'node: { name: null }',
    'node: { priority: null }',
    'node: { name: null, priority: null }',
    'data_dir: null',
  ]) {
    const { text, merge } = fileWith(t, before)
    t.match(await merge(patch), { code: 0 })
    t.same(text().match(/#.*/g), before.match(/#.*/g), patch)
  }
})
