import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { parseFileService } from '../../../agent/service-files/definition.ts'
import { type CheckedFolder, checkFolder } from '../../../providers/service-files/content.ts'
import { CONFIG } from '../../agent/http/harness.ts'
import { tempDir } from '../../discovery/temp-dir.ts'

/** The problems of a folder with these files, without its own path. */
async function check(
  folder: string,
  files: Readonly<Record<string, string | Buffer>>,
): Promise<CheckedFolder> {
  mkdirSync(folder, { recursive: true })
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text)
  const checked = await checkFolder(folder, (definition, source) =>
    parseFileService(definition, source, CONFIG.checks),
  )
  return { ...checked, problems: checked.problems.map((line) => line.replaceAll(folder, 'DIR')) }
}

t.test('a folder without mistakes', async (t) => {
  const files = { 'a.yaml': 'name: a\n', 'b.json': '{"services":[{"name":"b"}]}', 'notes.txt': '[' }
  t.same(await check(tempDir(t), files), { files: 2, problems: [], unread: [] })
})

t.test('every mistake is one line with its file', async (t) => {
  const files = {
    'a.yaml': 'name: a\n',
    'b.yaml': 'name: a\n',
    'c.yaml': 'name: c\nprot: 1\n',
    'd.yaml': 'name: [\n',
    'e.yaml': '',
  }
  t.match(await check(tempDir(t), files), {
    files: 5,
    problems: [
      'DIR/b.yaml: the id "a" belongs to the file a.yaml',
      'DIR/c.yaml: service "c": unknown field "prot"; did you mean "port"?',
      /^DIR\/d\.yaml: line 2: not valid YAML at column 1/,
      'DIR/e.yaml: it holds no service',
    ],
  })
})

t.test('a folder that is not there', async (t) => {
  const folder = join(tempDir(t), 'none')
  const checked = await checkFolder(folder, () => t.fail('nothing to parse') as never)
  t.same(checked, {
    files: 0,
    problems: [`${folder}: the folder of service files cannot be read: ENOENT`],
    unread: [],
  })
})

t.test('files from Consul and from Windows are read or named', async (t) => {
  const { problems, unread } = await check(tempDir(t), {
    'a.yaml': Buffer.from('\ufeffname: a\r\n', 'utf16le'),
    'b.yaml': Buffer.from('name: b\ntags: [grün]', 'latin1'),
    'c.hcl': 'service { name = "c" }',
    'd.json': '{"checks":[{"name":"load","ttl":"1m"}]}',
  })
  t.match(problems, [
    /^DIR\/b\.yaml: line 2 .*Windows-1252/,
    /^DIR\/d\.json: a check outside of a service .*PUT \/v1\/agent\/check\/register$/,
  ])
  t.match(unread, [/c\.hcl: HCL is not read/])
})

t.test('a time of 0 is one that is not set, as Go writes it', async (t) => {
  const { problems } = await check(tempDir(t), {
    'a.yaml': 'name: a\ncheck: { tcp: "localhost:1", interval: 10s, ttl: 0, timeout: 0 }',
    'b.yaml': 'name: b\ncheck: { ttl: 1m, interval: 0, deregister_critical_service_after: 0 }',
  })
  t.same(problems, [])
})

t.test('a file for which the record of the node has no room is named', async (t) => {
  const tags = Array.from({ length: 120 }, (_, i) => `${i}`.padEnd(500, 'x'))
  const large = [...'abcde'].map((name) => [`${name}.json`, JSON.stringify({ name, tags })])
  const { problems } = await check(tempDir(t), { ...Object.fromEntries(large), 'f.yaml': 'name: f' })
  t.match(problems.join('\n'), /^DIR\/e\.json: service e does not fit: .* the limit is 262144$/)
})
