import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'

/** The name of the public key in a folder of packages. */
export const PUBLIC_KEY = 'constellation.gpg'

/** The options of gpg for each form of signature. */
const FORMS = { detached: ['--detach-sign'], inline: ['--clearsign'] } as const

/** A new key is dated back by this many seconds. */
const KEY_AGE_S = 60

type Gpg = (args: readonly string[], input?: string | Buffer) => Buffer

/**
 * Makes an Ed25519 key that never expires, unless the file exists. Answers whether the key is new.
 * The file is text, so that it fits into a secret of a CI system.
 */
export function ensureKey(keyFile: string): boolean {
  if (existsSync(keyFile)) return false
  const secret = withGpg((gpg) => {
    // `sign` may stop gpg's clock at the key's date, and gpg lets its clock run on if that date is the present second.
    const date = `--faked-system-time=${Math.floor(Date.now() / 1000) - KEY_AGE_S}!`
    gpg([date, '--quick-generate-key', 'Constellation packages', 'ed25519', 'sign', 'never'])
    return gpg(['--armor', '--export-secret-keys'])
  })
  mkdirSync(dirname(keyFile), { recursive: true, mode: 0o700 })
  writeFileSync(keyFile, secret, { mode: 0o600, flag: 'wx' })
  return true
}

/** The public half of the key, as the binary keyring that apt and gpgv read. */
export function publicKey(keyFile: string): Buffer {
  return withKey(keyFile, (gpg) => gpg(['--export-options', 'export-minimal', '--export']))
}

/** The forty hexadecimal digits by which people compare keys. */
export function fingerprint(keyFile: string): string {
  const listing = withKey(keyFile, (gpg) => gpg(['--with-colons', '--list-keys']))
  return /^fpr:+(\w+)/m.exec(String(listing))?.[1] ?? ''
}

/** Whether the file `signature` is a detached signature of this key over the file `signed`. */
export function isSignedBy(keyFile: string, signature: string, signed: string): boolean {
  return withKey(keyFile, (gpg) => {
    try {
      gpg(['--verify', signature, signed])
      return true
    } catch {
      return false
    }
  })
}

/**
 * Signs the data as of `epoch`, in seconds since 1970, so that equal data get an equal signature.
 * A signature cannot be older than its key, so a younger key signs as of its creation.
 */
export function sign(
  data: string | Buffer,
  form: keyof typeof FORMS,
  keyFile: string,
  epoch: number,
): Buffer {
  return withKey(keyFile, (gpg, created) =>
    gpg([`--faked-system-time=${Math.max(epoch, created)}!`, '--digest-algo=SHA512', ...FORMS[form]], data),
  )
}

/** Gives `use` a gpg that knows only this key, and the time at which the newest of its subkeys was made. */
function withKey<T>(keyFile: string, use: (gpg: Gpg, created: number) => T): T {
  const secret = readFileSync(keyFile)
  return withGpg((gpg) => {
    try {
      gpg(['--import'], secret)
      const records = String(gpg(['--with-colons', '--list-secret-keys']))
        .split('\n')
        .map((line) => line.split(':'))
        .filter(([type]) => type === 'sec' || type === 'ssb')
      const primaries = records.filter(([type]) => type === 'sec')
      if (primaries.length !== 1) throw new Error(`it holds ${primaries.length} secret keys`)
      // With the time set back, gpg would sign with a key that has expired since.
      if (primaries[0]?.[1] === 'e') throw new Error('it has expired')
      return use(gpg, Math.max(...records.map((fields) => Number(fields[5]))))
    } catch (cause) {
      throw new Error(
        `cannot sign with ${keyFile}: ${(cause as Error).message}\n` +
          'Give one secret OpenPGP key without a passphrase, or the name of a new file to get such a key.',
        { cause },
      )
    }
  })
}

/** Runs gpg in a folder of its own, so that it neither reads nor changes the user's keys and settings. */
function withGpg<T>(use: (gpg: Gpg) => T): T {
  const home = mkdtempSync(join(tmpdir(), 'constellation-gpg-'))
  const common = ['--homedir', home, '--batch', '--quiet', '--pinentry-mode=loopback', '--passphrase=']
  try {
    return use((args, input = '') => {
      const { status, stdout, stderr } = spawnSync('gpg', [...common, ...args], { input })
      if (stderr === null) throw new Error('signing needs the program gpg: install it')
      if (status !== 0) throw new Error(String(stderr).trim().split('\n').at(-1))
      return stdout
    })
  } finally {
    spawnSync('gpgconf', ['--homedir', home, '--kill', 'gpg-agent'])
    rmSync(home, { recursive: true, force: true })
  }
}
