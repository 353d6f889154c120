import t from 'tap'
import { parseRules } from '../../../../agent/security/access/rules/parse.ts'
import { Rights } from '../../../../agent/security/access/rules/rights.ts'
import { textToKey } from '../../../../consensus/client.ts'
import { rules } from './fixtures.ts'

const rightsOf = (short: string) => new Rights(parseRules(rules(short), 'test'))

t.test('HCL and JSON say the same in all their spellings', async (t) => {
  for (const text of [
    'key_prefix "a#/" { policy = "write" }\noperator = "read"',
    '# one\r\nkey_prefix "a#/" {\r\n\tpolicy = "write" // two\r\n}\r\n/* three\n*/ "operator" = "read"',
    'key_prefix = { "a#/" = { policy = "write" }, }, operator = "read"',
    '{"key_prefix": {"a#\\/": {"policy": "write"}}, "node": {}, "operator": "read"}',
    '{"key_prefix": [{"a#/": [{"policy": "write"}]}], "operator": "read"}',
  ]) {
    t.same(
      parseRules(text, 'p'),
      [
        { kind: 'key', name: 'a#/', isPrefix: true, level: 'write', source: 'p' },
        { kind: 'operator', name: '', isPrefix: true, level: 'read', source: 'p' },
      ],
      text,
    )
  }
  t.same(parseRules('', 'p'), [])
  t.equal(parseRules('{"key":{"a":{"policy":"deny"}},"key":{"b":{"policy":"read"}}}', 'p').length, 2)
  t.equal(parseRules('mesh = "write"\nservice "a" { policy = "read" intentions = "write" }', 'p').length, 2)
})

t.test('a mistake is refused with its line', async (t) => {
  for (const [text, message] of [
    ['\n\nkeys "a" { policy = "deny" }', /line 3: "keys" is no resource/],
    ['key "a" { policy = "all" }', /Invalid key policy "all"/],
    ['node "a" { policy = "list" }', /allowed: read, write, deny/],
    ['key "a" { polcy = "deny" }', /write it like key "a"/],
    ['key "a" {}', /write it like/],
    ['key = "read"', /write it like/],
    ['operator "" { policy = "read" }', /write it like operator = "read"/],
    ['key "a" { policy = read }', /double quotes/],
    ['key "a" { policy = "read"', /expected }, found the end/],
    ['key "a', /cannot read/],
    ['key "\\q" {}', /escapes/],
    [`key = ${'['.repeat(60_000)}`, /too deeply/],
    ['/* '.repeat(20_000), /cannot read/],
  ] as const) {
    t.throws(() => parseRules(text, 'p'), { code: 'ACL_INVALID', message }, text.slice(0, 40))
  }
})

t.test('the exact name wins, then the longest prefix, then deny over write over read', async (t) => {
  const all = [
    'key a* read',
    'key a/* write',
    'key a/* read',
    'key a/s* deny',
    'key a/s* write',
    'key a/s read',
    'key ü/* list',
  ]
  for (const order of [all, all.toReversed()]) {
    const { may } = rightsOf(order.join(', '))
    const level = (key: string) => (may('key:write', key) ? 'write' : may('key:read', key) ? 'read' : 'none')
    t.same(['b', 'A', 'a', 'a/x', 'a/s', 'a/s1', textToKey('ü/x')].map(level), [
      'none',
      'none',
      'read',
      'write',
      'read',
      'none',
      'read',
    ])
  }
})

t.test('a right on a prefix or on everything needs every name there', async (t) => {
  const { may, mayBelow, maySome } = rightsOf(
    'key * write, key a/b read, node n1 write, service * read, service db deny',
  )
  t.same(
    ['', 'a/', 'a/b', 'a/bc', 'c'].map((prefix) => mayBelow('key:write', prefix)),
    [false, false, false, true, true],
  )
  t.same(
    [may('key:read'), may('key:write'), may('node:read'), maySome('node:read'), maySome('service:write')],
    [true, false, false, true, false],
  )
  t.notOk(mayBelow('node:write', 'n1'))
  t.notOk(may('service:read', 'DB'), 'the catalog finds DB under db')
})
