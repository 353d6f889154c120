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
