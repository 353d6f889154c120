import t from 'tap'
import { parseDomain } from '../../../../providers/projects/spec/settings/domain.ts'
import { parseYaml } from '../../../../runtime/documents/yaml.ts'

t.test('text that begins with * is told to use quotes', async (t) => {
  for (const text of ['a: */2 * * * *', 'a: * 4 * * 1,2', 'a: { b: */2 4 1 1 1 }', 'a: *', '- *.log b'])
    for (const lenient of [true, false])
      t.throws(() => parseYaml(text, { lenient }), { message: 'text that begins with * needs quotes' }, text)
  t.throws(() => parseYaml('a: &x 1\nb: [*x, "c" d]'), { message: /^not valid YAML/ })
})

t.test('a wrong domain is told what is wrong with it', async (t) => {
  t.match(parseDomain('a_b.example.org'), /underscore/)
  t.match(parseDomain('a-.example.org'), /hyphen/)
  t.match(parseDomain('a b.example.org'), /only letters/)
  t.match(parseDomain(`${'a'.repeat(64)}.org`), /63/)
  t.match(parseDomain('shop'), /full host name/)
  t.same(parseDomain('a.example.org=my_web'), { name: 'a.example.org', service: 'my_web' })
})
