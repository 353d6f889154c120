import { execFileSync } from 'node:child_process'
import { generateKeyPairSync, X509Certificate } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { stringify } from 'yaml'
import { programPath } from '../../../real/dns-tools.ts'
import { authority, gatherFrom, quotesKey, server } from './pki.ts'

const root = authority('Root')
const upper = authority('Upper', root)
const lower = authority('Lower', upper)
const site = server('a.example.com', lower)
const chain = site.pem + lower.pem + upper.pem
const all = chain + site.keyPem
const der = (pem: string) => new X509Certificate(pem).raw
const skip = programPath('openssl') === null && 'needs openssl'

t.test('every way to write one certificate gives the same PEM', async (t) => {
  const wide = () => Buffer.from(`\ufeff${all.replaceAll('\n', '\r\n')}`, 'utf16le')
  const ways: Record<string, Record<string, string | Buffer>> = {
    certbot: { cert: site.pem, chain: lower.pem + upper.pem, fullchain: chain, privkey: site.keyPem },
    'key first': { a: site.keyPem + chain },
    'reversed, with the root': { a: root.pem + upper.pem + lower.pem + site.pem, b: site.keyPem },
    'each twice': { a: all + all, b: all },
    'SEC 1': { a: chain, b: site.key.export({ type: 'sec1', format: 'pem' }) },
    'a wrong label on the key': { a: chain, b: site.keyPem.replaceAll('PRIVATE', 'RSA PRIVATE') },
    'no line break between blocks': { a: all.replaceAll('-\n-', '--') },
    'Bag Attributes': {
      a: all.replaceAll('-----BEGIN', 'Bag Attributes\n    localKeyID: 01 00\nsubject=CN = a\n$&'),
    },
    s_client: { a: `0 s:CN = a\n${all}---\nDONE` },
    'remarks in a code page': { a: Buffer.from(`# F\xfcr M\xfcller\n${all}`, 'latin1') },
    CRLF: { a: all.replaceAll('\n', '\r\n') },
    CR: { a: all.replaceAll('\n', '\r') },
    'byte order marks of joined files': { a: `\ufeff${chain}\ufeff${site.keyPem}` },
    'UTF-16LE': { a: wide() },
    'UTF-16BE': { a: wide().swap16() },
    YAML: { a: stringify({ tls: { certificates: [{ certFile: chain, keyFile: site.keyPem }] } }) },
    JSON: { a: JSON.stringify({ certificate: chain, private_key: site.keyPem }).replaceAll('/', '\\/') },
    'one line, from echo without quotes': { a: all.replaceAll('\n', ' ') },
    'quoted in a mail': { a: all.replace(/^/gm, '> ') },
    'dashes of a word processor': {
      a: all.replaceAll('-----', '\u2014\u2013').replaceAll('\n', '\u00a0\n\n'),
    },
    'base64 of PEM': { a: btoa(all).replace(/.{76}/g, '$&\n') },
    'a secret of Kubernetes': {
      a: stringify({ data: { 'tls.crt': btoa(chain), 'tls.key': btoa(site.keyPem) } }),
    },
    DER: {
      a: der(site.pem),
      b: der(lower.pem),
      c: der(upper.pem),
      d: site.key.export({ type: 'pkcs8', format: 'der' }),
    },
    'SEC 1 in DER': { a: chain, b: site.key.export({ type: 'sec1', format: 'der' }) },
    'PEM without its first and last line': { a: chain, b: site.keyPem.replace(/-----.*/g, '') },
  }
  for (const [way, files] of Object.entries(ways))
    t.match(gatherFrom(files), { pairs: [[chain, site.keyPem]], lines: [] }, way)
})

t.test('encrypted keys', async (t) => {
  const locked = { cipher: 'aes-256-cbc', passphrase: 'sésame' }
  const keys = [
    site.key.export({ type: 'pkcs8', format: 'pem', ...locked }),
    site.key.export({ type: 'pkcs8', format: 'der', ...locked }),
    String(site.key.export({ type: 'sec1', format: 'pem', ...locked })).replace(/^/gm, '  '),
  ]
  for (const key of keys) {
    t.same(gatherFrom({ chain, key }, locked).pairs, [[chain, site.keyPem]])
    const lines = ['refused passphrase:  in key', 'refused no-key: a.example.com in chain']
    t.match(gatherFrom({ chain, key }), {
      lines,
      message: /--passphrase-file\n.*none of the files that could be read/,
    })
    t.match(gatherFrom({ chain, key }, { passphrase: 'wrong' }), { lines, message: /does not open/ })
  }
})

t.test('a damaged block is named by its line, and never quoted', async (t) => {
  const line = chain.split('\n').length
  for (const key of [
    site.keyPem.slice(0, 120),
    site.keyPem.replace(/\n.{4}/, '\n'),
    site.keyPem.replace(/\n./, '\n*'),
  ]) {
    const { message, pairs } = gatherFrom({ a: chain + key })
    t.equal(message, `the key that begins in line ${line} is cut off or damaged; copy it again`)
    t.same(pairs, [])
    t.notOk(quotesKey(message, site.keyPem))
  }
  const cut = gatherFrom({ a: site.keyPem + chain.slice(0, -100) })
  t.match(cut, { pairs: [], message: /^the certificate that begins in line/ }, 'a file that is being written')
  const swapped = gatherFrom({ a: site.keyPem.replaceAll('PRIVATE KEY', 'CERTIFICATE') })
  t.same(swapped.lines, ['refused unreadable:  in a'])
  t.match(gatherFrom({ a: Buffer.concat([der(site.pem), der(lower.pem)]) }).message, /more than one item/)
})

t.test('other files are told if they were named, and passed over in a folder', async (t) => {
  const files = { all, README: 'see the manual', empty: '', image: Buffer.alloc(64), zip: 'PK\x03\x04' }
  t.same(gatherFrom(files).lines, [
    'skipped unreadable:  in README',
    'skipped unreadable:  in empty',
    'skipped unreadable:  in image',
    'refused format:  in zip',
  ])
  t.match(gatherFrom(files, { isInFolder: true }), {
    pairs: [[chain, site.keyPem]],
    lines: ['skipped format:  in zip'],
  })
})

t.test('what openssl writes', { skip }, async (t) => {
  const rsa = server('b.example.com', lower, {
    key: generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey,
  })
  const cwd = t.testdir({ chain, key: site.keyPem, rsa: rsa.keyPem })
  const sh = (line: string) => execFileSync('sh', ['-c', line], { cwd, stdio: 'pipe' })
  const keys = [
    'openssl ecparam -name prime256v1; openssl ec -in key -text',
    'openssl ec -in key -param_enc explicit',
    'openssl ec -in key -conv_form compressed',
    'openssl ec -in key -no_public',
    'openssl req -new -key key -subj /CN=a; cat key; openssl pkey -in key -pubout',
    'openssl x509 -in chain -text; openssl x509 -in chain -trustout -addtrust serverAuth; cat key',
  ]
  for (const line of keys)
    t.match(gatherFrom({ key: sh(line), chain }), { pairs: [[chain, site.keyPem]], lines: [] }, line)
  const rsaChain = rsa.pem + lower.pem
  for (const form of ['PEM', 'DER'])
    t.same(gatherFrom({ rsaChain, key: sh(`openssl rsa -in rsa -traditional -outform ${form}`) }).pairs, [
      [rsaChain, rsa.keyPem],
    ])

  t.test('the command in a refusal converts the file', async (t) => {
    sh('openssl pkcs12 -export -in chain -inkey key -passout pass:x -out "my site.pfx"')
    const { message } = gatherFrom({ 'my site.pfx': readFileSync(join(cwd, 'my site.pfx')) })
    const converted = sh(`${/openssl[^|]+/.exec(message)?.[0]} -passin pass:x`)
    t.same(gatherFrom({ converted }).pairs, [[chain, site.keyPem]])
    for (const form of ['PEM', 'DER']) {
      const p7b = sh(`openssl crl2pkcs7 -nocrl -certfile chain -outform ${form} | tee p7b`)
      const converted = sh(
        `${/openssl.*/.exec(gatherFrom({ p7b }).message)?.[0]}; cat chain.pem key; rm chain.pem`,
      )
      t.same(gatherFrom({ converted }).pairs, [[chain, site.keyPem]], form)
    }
  })

  t.test('self-signed certificates', async (t) => {
    const made = (more: string) =>
      gatherFrom({ a: sh(`openssl req -x509 -key key -subj /CN=a.example.com ${more}; cat key`) })
    const names = '-addext subjectAltName=DNS:a.example.com,IP:10.0.0.1'
    t.match(made(names), {
      lines: [],
      certificates: [{ certificate: { names: ['10.0.0.1', 'a.example.com'] }, notes: [/self-signed/] }],
    })
    t.match(made(`${names} -addext keyUsage=digitalSignature`).lines, [])
    t.match(made('').message, /lacks a subject alternative name.*-addext/)
    t.match(made(`${names} -set_serial -5`).message, /serial number is negative/)
    for (const form of ['-param_enc explicit', '-conv_form compressed']) {
      sh(`openssl ec -in key ${form} -out odd`)
      t.match(made(`${names} -key odd`).message, /Traefik cannot read/, form)
    }
    sh('openssl req -x509 -key rsa -subj /CN=Old -out old')
    t.match(
      made(`${names} -CA old -CAkey rsa -sha1 -addext basicConstraints=CA:FALSE; cat old`).message,
      /signed with sha1/,
    )
  })
})
