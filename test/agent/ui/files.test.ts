import t from 'tap'
import { Api } from '../../../agent/ui/page/data/api.ts'
import {
  bytesOf,
  exportOf,
  importKeys,
  parseImport,
  readKeys,
  textOf,
  writeKey,
} from '../../../agent/ui/page/data/keys.ts'
import { servicesCsv } from '../../../agent/ui/page/data/services.ts'
import { harness, listen } from '../http/harness.ts'

const { app } = harness()
const api = new Api(`http://127.0.0.1:${await listen(app)}/`, null)
t.teardown(() => app.close())

t.test('an export is what was imported: many keys, a large one, odd names, 64 bits of flags', async (t) => {
  const line = (key: string, value: string) =>
    `{"key":${JSON.stringify(key)},"flags":18446744073709551615,"value":"${btoa(value)}"}`
  const many = Array.from({ length: 200 }, (_, i) => line(`x/k${100 + i}`, '\xff\0'))
  const text = `[\n${[line('x/../a?b#ä%', 'v'.repeat(500_000)), ...many, line('x/{"flags":1}', '')].join(',\n')}\n]\n`
  await importKeys(api, parseImport(text))
  t.ok(exportOf(await readKeys(api, 'x/', 'stale&recurse')).text === text)
})

t.test('a wrong file is refused by the number of its entry', async (t) => {
  t.throws(() => parseImport('a: 1'), /must be a JSON list/)
  for (const entry of [
    'null',
    '{"key":"b"}',
    '{"key":"b","value":"no!!"}',
    '{"key":"b","value":"","flags":-1}',
  ])
    t.throws(() => parseImport(`[{"key":"a","value":null},${entry}]`), /^Entry 2: /)
})

t.test('an edit keeps flags and TTL, and spoils no bytes', async (t) => {
  await api.put('v1/kv/k?flags=9007199254740993&ttl=1h', 1)
  const [before] = await readKeys(api, 'k', 'stale')
  t.ok(await writeKey(api, 'k', bytesOf('/w=='), before))
  t.notOk(await writeKey(api, 'k', bytesOf(''), before))
  t.has(await readKeys(api, 'k', 'stale'), [{ Value: '/w==', Flags: '9007199254740993', TTL: '1h0m0s' }])
  t.strictSame(
    ['a\n\tb', 'a\r\n', '\xff', '\0'].map((bytes) => textOf(btoa(bytes))),
    ['a\n\tb', null, null, null],
  )
})

t.test('no cell of the CSV file is a formula', async (t) => {
  const copies = [{ node: '@a', address: ' -1', source: 'a";+b', state: 'passing' }]
  t.equal(
    servicesCsv([{ name: '=cmd()', copies, routers: [] }]).split('\r\n')[1],
    `"'=cmd()","'@a","' -1","a"";'+b","passing",""`,
  )
})
