// @long
import { execFileSync } from 'node:child_process'
import { mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { userInfo } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import {
  fingerprintOf,
  knownHostKeys,
  scanHostKeys,
} from '../../../../../providers/sources/origins/git/host-keys.ts'
import { FETCH_HEADER } from '../../../../../runtime/http-request.ts'
import { certificate } from '../../../../discovery/health/certificate.ts'
import { LACKS_GIT, LACKS_SSHD, makeKey } from '../../../../real/files/git-server.ts'
import { safety } from '../../../../safety.ts'
import { filesBelow, originOf, processesIn, sceneOf, setEnv } from './scene.ts'

const TOKEN = `s3cr3t $(id) %s "'\\n`
const refused = (message: RegExp) => ({ code: 'SRC_REFUSED', message })

t.test('a token over HTTPS with a private CA', { skip: LACKS_GIT }, async (t) => {
  const { site, fetch, overHttp, top, folder, runtime } = sceneOf(t)
  const commit = site.commit({ a: '1' })
  const tls = certificate(top)
  if (tls === null) return t.pass('no certificate', { skip: 'openssl is not installed' })
  const seen: string[] = []
  const intercept = () => seen.push(...processesIn(runtime)) < 0
  const server = await overHttp({ tls, login: `deploy:${TOKEN}`, intercept })
  const origin = originOf(server.url('site'), { user: 'deploy', ca: tls.cert.toString() })

  t.has(await fetch(origin, { secret: `${TOKEN}\n` }), { commit })
  t.has(
    await fetch(origin, { secret: Buffer.from(`\ufeff${TOKEN}\r\n`, 'utf16le') }),
    { commit },
    'from Windows',
  )
  const url = origin.url.replace('//', '//deploy@')
  t.has(
    await fetch({ ...origin, url, user: null }, { secret: TOKEN }),
    { commit },
    'with the user in the URL',
  )
  t.match(seen.join('\n'), /remote-https/)
  t.notMatch(seen.join('\n'), /s3cr3t/, safety('no process has the token as an argument'))
  const stored = filesBelow(folder).map((path) => readFileSync(path, 'latin1'))
  t.notMatch(stored.join('\n'), /s3cr3t/, safety('the cache does not hold the token'))

  await t.rejects(
    fetch(origin, { secret: 'wrong' }),
    refused(/refuses the token or password in the secret "login"/),
  )
  await t.rejects(fetch(origin), refused(/wants a login.*--secret/))
  await t.rejects(fetch(origin, { secret: 'two\nlines' }), refused(/is not one line/))
  await t.rejects(fetch({ ...origin, ca: null }, { secret: TOKEN }), refused(/certificate.*--ca/))
  const other = certificate(top)?.cert.toString() ?? ''
  await t.rejects(fetch({ ...origin, ca: other }, { secret: TOKEN }), refused(/certificate/), 'of another CA')
  t.strictSame(readdirSync(runtime), [])
})

t.test(
  'a redirect is followed only without a secret, and never out of HTTPS',
  { skip: LACKS_GIT },
  async (t) => {
    const { site, fetch, overHttp, top } = sceneOf(t)
    const commit = site.commit({ a: '1' })
    const target = await overHttp()
    const redirecting = (options: Parameters<typeof overHttp>[0]) =>
      overHttp({
        ...options,
        intercept: ({ url = '' }, response) =>
          Boolean(response.writeHead(301, { location: target.url(url.slice(1)) }).end()),
      })
    const origin = originOf((await redirecting({})).url('site'))
    await t.rejects(fetch(origin, { secret: TOKEN }), refused(/redirects to another URL/))
    const tls = certificate(top)
    if (tls) await t.rejects(fetch(originOf((await redirecting({ tls })).url('site'), { ca: `${tls.cert}` })))
    t.strictSame(target.requests, [], safety('the other server is not asked'))
    t.has(await fetch(origin), { commit })
  },
)

t.test('what a server says is one line, without the token or escapes', { skip: LACKS_GIT }, async (t) => {
  const { fetch, overHttp } = sceneOf(t)
  const server = await overHttp({
    login: 'never',
    intercept: ({ headers: { authorization } }, response) =>
      authorization !== undefined &&
      Boolean(
        response.writeHead(500, { 'content-type': 'text/plain' }).end(`\x1b[2J${authorization}\n${TOKEN}\n`),
      ),
  })
  const error = await fetch(originOf(server.url('site')), { secret: TOKEN }).catch((thrown) => thrown)
  t.equal(error.code, 'SRC_FAILED')
  t.match(error.message, /Basic \*\*\*; remote: \*\*\*/, safety('the token is hidden'))
  t.notMatch(error.message, /\p{C}/u)
})

t.test('requests carry the header by which an agent refuses them', { skip: LACKS_GIT }, async (t) => {
  const { site, fetch, overHttp } = sceneOf(t)
  site.commit({ a: '1' })
  const marks = new Set<unknown>()
  const server = await overHttp({ intercept: ({ headers }) => !marks.add(headers[FETCH_HEADER]) })
  await fetch(originOf(server.url('site')))
  t.strictSame([...marks], ['1'])
})

t.test('a key over ssh', { skip: LACKS_SSHD }, async (t) => {
  const { site, fetch, overSsh, top, runtime } = sceneOf(t)
  const [first, commit] = [site.commit({ a: '1' }), site.commit({ a: '2' })]
  const server = await overSsh()
  const secret = server.privateKey
  const [other, ecdsa] = [makeKey(join(top, 'other')), makeKey(join(top, 'ecdsa'), '-t', 'ecdsa')]
  const origin = originOf(server.url('site'), { hostKeys: [ecdsa.publicKey, server.hostKey] })
  // No process has so high a number.
  mkdirSync(join(runtime, 'constellation-git-99999999-killed'))

  t.has(await fetch(origin, { secret: `\ufeff${secret.trim().replaceAll('\n', '\r\n')}` }), { commit })
  const withoutUser = { ...origin, url: origin.url.replace(/\w+@/, ''), user: userInfo().username }
  t.equal(await fetch(withoutUser, { secret, stamp: commit }), null)
  t.has(
    await fetch({ ...origin, ref: first }, { secret }),
    { commit: first },
    'a commit that no ref points to',
  )

  await t.rejects(
    fetch(origin, { secret: other.privateKey }),
    refused(/refuses the private key in the secret "login"/),
  )
  await t.rejects(fetch(origin), refused(/wants a login/))
  await t.rejects(fetch({ ...origin, url: server.url('other') }, { secret }), refused(/no such repository/))
  for (const { publicKey } of [other, ecdsa]) {
    const error = await fetch({ ...origin, hostKeys: [publicKey] }, { secret }).catch((thrown) => thrown)
    t.equal(error.code, 'SRC_REFUSED', safety('a server with another host key is refused'))
    t.ok(error.message.includes(`(${fingerprintOf(server.hostKey)})`), error.message)
  }
  const useless: readonly (readonly [string, RegExp])[] = [
    [makeKey(join(top, 'locked'), '-N', 'passphrase', '-a', '1').privateKey, /with a passphrase/],
    [
      makeKey(join(top, 'pem'), '-t', 'ecdsa', '-m', 'PEM', '-N', 'passphrase').privateKey,
      /with a passphrase/,
    ],
    [other.publicKey, /not the .pub file/],
    ['PuTTY-User-Key-File-3: ssh-ed25519\n', /puttygen/],
    [secret.split('\n').toSpliced(3, 1).join('\n'), /cannot read the key/],
  ]
  for (const [key, why] of useless) await t.rejects(fetch(origin, { secret: key }), refused(why))
  t.strictSame(readdirSync(runtime), [], safety('no key is left'))
})

t.test('host keys are scanned, and found in known_hosts', { skip: LACKS_SSHD }, async (t) => {
  const { overSsh, top } = sceneOf(t)
  const server = await overSsh()
  const url = server.url('site')
  t.strictSame(await scanHostKeys(url), [server.hostKey])
  const listed = execFileSync('ssh-keygen', ['-l', '-f', join(top, 'keys/host.pub')], { encoding: 'utf8' })
  t.equal(fingerprintOf(server.hostKey), listed.split(' ')[1])

  t.strictSame(await knownHostKeys(url, { HOME: top }), [])
  const file = join(top, '.ssh/known_hosts')
  mkdirSync(join(top, '.ssh'))
  const other = makeKey(join(top, 'other')).publicKey
  writeFileSync(file, `[127.0.0.1]:${server.port} ${server.hostKey}\ngit.example ${other}\n`)
  execFileSync('ssh-keygen', ['-H', '-f', file], { stdio: 'ignore' })
  t.strictSame(await knownHostKeys(url, { HOME: top }), [server.hostKey])
  t.strictSame(await knownHostKeys('git@Git.example:site.git', { HOME: top }), [other])

  await server.stop()
  await t.rejects(scanHostKeys(url), { code: 'SRC_FAILED', message: /no ssh server answers/ })
  writeFileSync(join(top, 'getent'), `#!/bin/sh\n[ "$3" = ann ] && echo ann:x:1:1::${top}:/bin/sh\n`, {
    mode: 0o755,
  })
  setEnv(t, { PATH: `${top}:${process.env.PATH}` })
  t.strictSame(
    await knownHostKeys(url, { HOME: '/nonexistent', SUDO_USER: 'ann' }),
    [server.hostKey],
    'under sudo',
  )
})

t.test('a missing program is named', { skip: LACKS_SSHD }, async (t) => {
  const { fetch, top, overSsh } = sceneOf(t)
  const server = await overSsh()
  const origin = originOf(server.url('site'), { hostKeys: [server.hostKey] })
  const git = execFileSync('sh', ['-c', 'command -v git'], { encoding: 'utf8' }).trim()
  setEnv(t, { PATH: top })
  await t.rejects(fetch(origin), { code: 'SRC_FAILED', message: /git is missing on this host; install git/ })
  symlinkSync(git, join(top, 'git'))
  await t.rejects(fetch(origin), { code: 'SRC_FAILED', message: /install openssh-client/ })
})
