import { spawnSync } from 'node:child_process'
import { readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { signDeb } from '../../../scripts/package/deb-signature.ts'
import { run } from '../../../scripts/package/files.ts'
import { ensureKey, publicKey, sign } from '../../../scripts/package/key.ts'
import { missing, smallDeb } from './fixtures.ts'

const skip = await missing('gpg', 'gpgv', 'ar', 'dpkg-deb')

t.test('signed packages', { skip }, async (t) => {
  const folder = t.testdir()
  const [key, other] = [join(folder, 'key'), join(folder, 'other')]
  const startedS = Math.floor(Date.now() / 1000)
  t.same([ensureKey(key), ensureKey(other), ensureKey(key)], [true, true, false], 'a key is made once')
  t.equal(statSync(key).mode & 0o777, 0o600)
  for (const file of [key, other]) writeFileSync(`${file}.gpg`, publicKey(file))
  const deb = await smallDeb(folder, '1')
  const verifies = (file: string): boolean => {
    const script = `ar p "$1" _gpgorigin >signature
      ar p "$1" debian-binary control.tar.gz data.tar.gz | gpgv --keyring "$2" signature -`
    return spawnSync('sh', ['-c', script, 'sh', deb, `${file}.gpg`], { cwd: folder }).status === 0
  }

  signDeb(deb, other)
  t.same([verifies(key), verifies(other)], [false, true])
  signDeb(deb, key)
  t.same([verifies(key), verifies(other)], [true, false], 'a new signature replaces the old one')
  t.equal(await run('ar', ['t', deb]), 'debian-binary\ncontrol.tar.gz\ndata.tar.gz\n_gpgorigin\n')
  t.equal(await run('dpkg-deb', ['--field', deb, 'Version']), '1\n')

  const signedAt = (epoch: number): string => sign('text', 'detached', key, epoch).toString('hex')
  t.equal(signedAt(4e9), signedAt(4e9), 'signatures are reproducible')
  t.not(signedAt(4e9), signedAt(4e9 + 1))
  t.equal(signedAt(1), signedAt(2), 'a commit that is older than the key is signed as of the key')
  const packets = spawnSync('gpg', ['--homedir', folder, '--list-packets'], { input: publicKey(key) }).stdout
  const createdS = Number(/created (\d+)/.exec(String(packets))?.[1])
  t.ok(createdS < startedS, 'a new key is dated back, because gpg cannot sign as of the present second')

  t.throws(() => signDeb(deb, `${key}.gpg`), { message: /it holds 0 secret keys\nGive one secret/ })
  t.throws(() => signDeb(deb, deb), { message: /^cannot sign with / })
  writeFileSync(deb, readFileSync(deb).subarray(0, 200))
  t.throws(() => signDeb(deb, key), { message: /is not a whole Debian package/ })
})
