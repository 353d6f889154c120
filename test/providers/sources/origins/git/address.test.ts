import t from 'tap'
import { checkGitOrigin, parseGitUrl } from '../../../../../providers/sources/origins/git/address.ts'
import { parseHostKeys } from '../../../../../providers/sources/origins/git/host-keys.ts'
import { safety } from '../../../../safety.ts'
import { originOf } from './scene.ts'

const keyOf = (byte: number) =>
  `ssh-ed25519 ${Buffer.concat([Buffer.from('\0\0\0\x0bssh-ed25519\0\0\0\x20'), Buffer.alloc(32, byte)]).toString('base64')}`
const refused = (message: RegExp) => ({ code: 'SRC_REFUSED', message })

t.test('URLs as servers offer them', async (t) => {
  const urls = {
    'https://git.example/a/b.git': ['https', 'git.example', null, null],
    'https://org@git.example:8443/org/My%20Site/_git/b': ['https', 'git.example', 8443, 'org'],
    'http://[::1]:3000/a': ['http', '::1', 3000, null],
    'ssh://git@git.example:2222/~ann/b.git': ['ssh', 'git.example', 2222, 'git'],
    'git@git.example:a/b.git': ['ssh', 'git.example', null, 'git'],
    'git.example:/srv/b.git': ['ssh', 'git.example', null, null],
  }
  for (const [url, parts] of Object.entries(urls)) t.strictSame(Object.values(parseGitUrl(url)), parts, url)
})

t.test('no other protocol, and nothing that looks like an option', async (t) => {
  const urls = [
    ...[
      'file:///srv/a',
      '/srv/a',
      './a:b',
      'git://git.example/a',
      'ext::true',
      'fd::3',
      'ftp://git.example/a',
    ],
    ...['--upload-pack=true', '-oX=y:a', 'ssh://-oX=y/a', 'ssh://-l@git.example/a', 'git@git.example:-a'],
    ...['https://git.example/a\nb', 'https://git.example\\@b.example/', 'https://git.example:99999/a', ''],
    ...['https://git.example/a?token=hunter2', 'ann:hunter2@git.example:a'],
  ]
  for (const url of urls)
    t.throws(() => parseGitUrl(url), refused(/must look like/), safety(JSON.stringify(url)))
  for (const ref of ['--upload-pack=true', '+main', 'a:b', 'a b', 'a*', 'main^', 'a..b', 'a@{1}', 'a/', ''])
    t.throws(() => checkGitOrigin(originOf('https://git.example/a', { ref })), refused(/no valid name/), ref)
  t.throws(() => checkGitOrigin(originOf('https://git.example/a', { path: 'a/../..' })), refused(/leads out/))
  t.throws(
    () => checkGitOrigin(originOf('https://git.example/a', { user: 'a\nhost=b' })),
    refused(/of a user/),
  )
})

t.test('a link-local address is refused before anything is sent', async (t) => {
  for (const url of ['http://169.254.0.1/a', 'http://2851995649/a', 'ssh://git@[fe80::1]/a'])
    t.throws(() => checkGitOrigin(originOf(url)), refused(/link-local/), url)
  t.doesNotThrow(() => checkGitOrigin(originOf('http://localhost/a', { secret: 'login' })))
})

t.test('credentials are secrets, and travel encrypted to a known server', async (t) => {
  for (const url of ['https://ann:hunter2@git.example/a', 'https://hunter2@git.example/a'])
    t.throws(() => checkGitOrigin(originOf(url)), refused(/^(?!.*hunter2).*--secret/), safety(url))
  const withSecret = (url: string) => () => checkGitOrigin(originOf(url, { secret: 'login' }))
  for (const url of ['http://git.example/a', 'http://127.0.0.1.example/a'])
    t.throws(withSecret(url), refused(/clear text/), safety(url))
  t.doesNotThrow(withSecret('http://127.0.0.1:3000/a'))
  t.throws(withSecret('git@git.example:a'), refused(/--host-key/))
})

t.test('host keys are read from known_hosts and from .pub files', async (t) => {
  const lines = [
    `\ufeff${keyOf(1)} root@server`,
    `|1|c2FsdA==|aGFzaA== ${keyOf(2)}`,
    `a.example,[b.example]:2222\t${keyOf(1)}`,
    `# ${keyOf(3)}`,
    `@cert-authority * ${keyOf(4)}`,
    keyOf(5),
    `@revoked * ${keyOf(5)}`,
  ]
  t.strictSame(parseHostKeys(lines.join('\r\n')), [keyOf(1), keyOf(2)])
  for (const text of ['', 'SHA256:abc', keyOf(1).slice(0, -8), keyOf(1).replace('ed25519', 'rsa')])
    t.throws(() => parseHostKeys(text), refused(/no public host key/), text)
})
