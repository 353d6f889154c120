import t from 'tap'
import { parseDocument } from 'yaml'
import { parseYaml } from '../../../runtime/documents/yaml.ts'

const read = (text: string): unknown => parseYaml(text).documents[0]?.toJS()

t.test('an alias stands for the last anchor before it', async (t) => {
  t.strictSame(read('[&a 1, *a, &a [2], *a, &b [*a], &a 3, *b]'), [1, 1, [2], [2], [[2]], 3, [[2]]])
  t.throws(() => read('a: &a 1\n---\nb: *a'), { line: 3, message: /no anchor &a/ })
})

t.test('a small text cannot stand for a huge value', async (t) => {
  const chain = (item: (before: string) => string) =>
    `- &a0 x\n${Array.from({ length: 70 }, (_, i) => `- &a${i + 1} ${item(`*a${i}`)}\n`).join('')}`
  t.throws(() => read(chain((before) => `[${before}, ${before}]`)), /aliases repeat more than/)
  t.throws(() => read(chain((before) => `[${before}]`)), /nested too deep/)
  t.throws(() => read(`[&a ${'x'.repeat(20_000)}${', *a'.repeat(1000)}]`), /aliases repeat more than/)
  t.throws(() => read(`${'- '.repeat(20_000)}a\nb`), /nested too deep/)
  t.throws(() => read('&a [*a]'), /has no end/)
  t.throws(() => read(`${'['.repeat(5000)}${']'.repeat(5000)}`), /nested too deep/)
})

t.test('many aliases and keys cost little more than their syntax', async (t) => {
  const text = `a: &a x\n${Array.from({ length: 10_000 }, (_, i) => `k${i}: *a\n`).join('')}`
  const cpuOf = (work: () => unknown): number => {
    const before = process.cpuUsage()
    work()
    return process.cpuUsage(before).user
  }
  const syntax = cpuOf(() => parseDocument(text, { uniqueKeys: false }))
  const ratio = cpuOf(() => read(text)) / syntax
  t.ok(ratio < 10, `${ratio} times as much`)
})

t.test('options in brackets and quotations in prose are no slips', async (t) => {
  t.strictSame(read('args: [\n  -v\n  ]\nnotes: see “Disks”'), { args: ['-v'], notes: 'see “Disks”' })
})
