import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { parseKeyFile } from '../../../../providers/public-dns/rfc2136/key-file.ts'
import { readSecretFile } from '../../../../providers/public-dns/writing/secret-file.ts'

const folder = mkdtempSync('/tmp/secret-')
const file = join(folder, 'secret')
t.teardown(() => rmSync(folder, { recursive: true }))

t.test('a token or key may come from Windows', async (t) => {
  for (const encoding of ['utf8', 'utf16le'] as const) {
    writeFileSync(file, '\ufeffs3cret\r\n', encoding)
    t.equal(await readSecretFile(file), 's3cret')
    writeFileSync(
      file,
      '\ufeff# mine\r\nkey "a" {\r\n\talgorithm hmac-sha256;\r\n\tsecret "YWJj";\r\n};\r\n',
      encoding,
    )
    t.equal(parseKeyFile(await readSecretFile(file), file).secret.toString(), 'abc')
  }
})

t.test('a file that the agent cannot see is told with the remedy', async (t) => {
  await t.rejects(readSecretFile(join(folder, 'absent')), /does not exist.*unit hides \/tmp/)
  writeFileSync(file, 's3cret')
  chmodSync(file, 0)
  const isRoot = process.geteuid?.() === 0
  if (isRoot) process.seteuid?.(65_534)
  const told = await readSecretFile(file).catch((error: Error) => error.message)
  if (isRoot) process.seteuid?.(0)
  t.match(told, /may not read .*root:constellation and the mode 640/)
})

t.test('a secret in the place of its file is not repeated', async (t) => {
  for (const secret of ['a1_B-'.repeat(8), Buffer.alloc(32, 251).toString('base64')])
    await t.rejects(readSecretFile(join(folder, secret)), { message: /^token_file or key_file [a-z; ]+$/ })
})
