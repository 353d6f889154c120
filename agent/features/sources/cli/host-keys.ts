import { parseGitUrl } from '../../../../providers/sources/origins/git/address.ts'
import {
  fingerprintOf,
  knownHostKeys,
  parseHostKeys,
  scanHostKeys,
} from '../../../../providers/sources/origins/git/host-keys.ts'
import { CliError } from '../../../cli/errors.ts'
import { inputText, readInput } from '../../../cli/input.ts'
import type { CliIo } from '../../../cli/io.ts'
import { Dialogue } from '../../../cli/setup/dialogue.ts'

/**
 * The keys that the ssh server of a URL may show: those of `--host-key`, else of known_hosts, else one that a person confirms.
 * @throws CliError; SourceError for a key that is none, or a server that does not answer
 */
export async function hostKeysFor(io: CliIo, url: string, given: readonly string[]): Promise<string[]> {
  if (given.length > 0) return (await Array.fromAsync(given, (each) => keysOf(io, url, each))).flat()
  const { host } = parseGitUrl(url)
  const known = await knownHostKeys(url, io.env)
  if (known.length > 0) return known
  const shown = await scanHostKeys(url)
  // Only the key whose fingerprint is compared counts: whoever sits in between can show a true key beside a false one.
  const key = shown.find((each) => each.startsWith('ssh-ed25519 ')) ?? shown[0] ?? ''
  const fingerprint = fingerprintOf(key)
  const seen = `"${host}" is not in known_hosts. It shows the key ${key.split(' ')[0]} ${fingerprint}`
  using dialogue = Dialogue.on(io)
  if (dialogue === null)
    throw new CliError(
      'CLI_FAILED',
      `${seen}; if its operator publishes the same, add --host-key ${fingerprint}`,
    )
  const answer = await dialogue.ask([
    seen,
    'Type "yes" if its operator publishes the same, or paste that fingerprint.',
  ])
  const confirmed = answer === 'yes' ? key : shown.find((each) => fingerprintOf(each) === answer)
  if (confirmed === undefined)
    throw new CliError('CLI_ABORTED', 'the key is not confirmed, so nothing has changed')
  return [confirmed]
}

async function keysOf(io: CliIo, url: string, given: string): Promise<string[]> {
  if (/(^|\s)(ssh|ecdsa)-\S+\s|-----BEGIN/.test(given)) return parseHostKeys(given)
  if (!given.startsWith('SHA256:')) return parseHostKeys(inputText(await readInput(given, io), given))
  const shown = await scanHostKeys(url)
  const key = shown.find((each) => fingerprintOf(each) === given.replace(/=+$/, ''))
  if (key !== undefined) return [key]
  throw new CliError(
    'CLI_FAILED',
    `"${parseGitUrl(url).host}" shows no key with that fingerprint, but ${shown.map(fingerprintOf).join(', ')}; check the URL, and ask its operator`,
  )
}
