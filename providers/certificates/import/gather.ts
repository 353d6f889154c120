import { shellQuote } from '../../../runtime/shell-quote.ts'
import { compareText } from '../../../runtime/text.ts'
import type { Certificate } from '../certificate.ts'
import { timeText } from '../certificate.ts'
import { accountName, type ImportedAccount, vetAccount } from './account.ts'
import { type AcmeJsonResolver, readAcmeJson } from './acme-json.ts'
import type { ChainContext } from './chain.ts'
import { keyFromDer } from './keys.ts'
import { readMaterial, textOf } from './material.ts'
import { type ImportOutcome, refusedOutcome } from './outcome.ts'
import { type NamedKeyMaterial, type PairingResult, pair } from './pairing.ts'
import { attempt, ImportRefusal } from './refusal.ts'
import { trustIn } from './rivals.ts'
import type { VettedCertificate } from './vet.ts'

export interface InputFile {
  /** Its path, or what messages call it. */
  readonly name: string
  readonly bytes: Buffer
  /** It was found in a folder, where other files may lie as well. */
  readonly isInFolder: boolean
  /** It has no path that a command could name. */
  readonly isPiped?: boolean
}

export interface GatherOptions extends Omit<ChainContext, 'given'> {
  readonly passphrase?: string | undefined
}

/** An outcome, and the file that it is about. */
export interface FileOutcome extends ImportOutcome {
  readonly source: string
}

export interface GatheredImport {
  /** One for each set of names. */
  readonly certificates: readonly (VettedCertificate & { readonly source: string })[]
  /** One for each CA. */
  readonly accounts: readonly (ImportedAccount & { readonly source: string })[]
  /** What is refused or skipped. */
  readonly leftOut: readonly FileOutcome[]
}

/** Traefik never removes an entry, so an acme.json of some age has these beside the ones that count. */
export const LEFTOVERS: readonly string[] = ['expired', 'staging']
const NOTHING = 'it holds no certificate and no private key; give PEM, DER or the acme.json of Traefik'

/** Finds what can be imported from these files. Each certificate is judged by itself, so a bad one costs no other. */
export function gather(files: readonly InputFile[], options: GatherOptions): GatheredImport {
  const sources: NamedKeyMaterial[] = []
  const paired: PairingResult[] = []
  const accounts: GatheredImport['accounts'][number][] = []
  const leftOut: FileOutcome[] = []
  const leaveOut = (source: string, subject: string, refusal: ImportRefusal, isSkipped: boolean): void =>
    void leftOut.push({ source, ...refusedOutcome(subject, refusal, isSkipped) })

  const addResolver = (file: string, { name, account, certificates }: AcmeJsonResolver): void => {
    const source = name === '' ? file : `${file}, resolver "${name}"`
    for (const entry of certificates) paired.push(...pairEntry(source, entry, options))
    if (account === null) return
    const vetted = attempt(() => vetAccount(account.url, keyFromDer(account.key) ?? undefined))
    const result = vetted instanceof ImportRefusal ? vetted : (needlessAccount(vetted, accounts) ?? vetted)
    if (result instanceof ImportRefusal) leaveOut(source, accountName(account.url), result, true)
    else if (!accounts.some(({ url }) => url === result.url)) accounts.push({ ...result, source })
  }

  let isAnyUnread = false
  for (const { name, bytes, isInFolder, isPiped } of files) {
    const refusal = attempt(() => {
      const resolvers = readAcmeJson(textOf(bytes))
      for (const resolver of resolvers ?? []) addResolver(name, resolver)
      if (resolvers !== null) return
      const material = readMaterial(bytes, {
        file: isPiped ? 'FILE' : shellQuote(name),
        passphrase: options.passphrase,
      })
      if (material.certificates.length + material.keys.length > 0) sources.push({ name, ...material })
      else if (!isInFolder)
        leaveOut(name, '', new ImportRefusal('unreadable', isBlank(bytes) ? 'it is empty' : NOTHING), true)
    })
    if (!(refusal instanceof ImportRefusal)) continue
    // CAs deliver one certificate in several formats. If this file is needed, a certificate will lack its key or issuer.
    leaveOut(name, '', refusal, isInFolder && refusal.code !== 'unreadable')
    isAnyUnread = true
  }
  // A key that could not be read has its own line, and "add the file with the key" would mislead.

  for (const each of pair(sources, options)) {
    const isKeyless = isAnyUnread && each.result instanceof ImportRefusal && each.result.code === 'no-key'
    paired.push(
      isKeyless
        ? {
            ...each,
            result: new ImportRefusal('no-key', 'its private key is in none of the files that could be read'),
          }
        : each,
    )
  }

  const best = bestOf(paired)
  for (const { source, subject, leaf, result, isIncidental } of paired) {
    const winner = best.get(leaf?.id ?? '')
    if (winner !== undefined && leaf?.fingerprint === winner.certificate.fingerprint) continue
    const needless = leaf && winner && needlessBeside(winner, leaf, result instanceof ImportRefusal)
    if (needless) leaveOut(source, subject, needless, true)
    else if (result instanceof ImportRefusal) leaveOut(source, subject, result, isIncidental)
  }
  // The agent must know the trusted ones when it judges the others.
  const certificates = [...best.values()].sort((a, b) => trustIn(b.certificate) - trustIn(a.certificate))
  return { certificates, accounts, leftOut }
}

function pairEntry(
  source: string,
  { domain, chain, key }: AcmeJsonResolver['certificates'][number],
  options: GatherOptions,
): readonly PairingResult[] {
  const read = (bytes: Buffer) => readMaterial(bytes, { file: 'FILE' })
  const material = attempt(() => ({ certificates: read(chain).certificates, keys: read(key).keys }))
  if (material instanceof ImportRefusal || material.certificates.length === 0 || material.keys.length === 0) {
    const result = new ImportRefusal(
      'unreadable',
      'its certificate or key is missing or damaged; take the acme.json of another host, or order it again',
    )
    return [{ source, subject: domain, leaf: null, result, isIncidental: false }]
  }
  // An ACME CA hands out the whole chain without its root (RFC 8555, section 9.1).
  return pair([{ name: source, ...material }], { ...options, isPrivateCa: true }).map((each) => ({
    ...each,
    isIncidental: each.result instanceof ImportRefusal && LEFTOVERS.includes(each.result.code),
  }))
}

function needlessAccount({ url }: ImportedAccount, taken: GatheredImport['accounts']): ImportRefusal | null {
  const { origin, hostname } = new URL(url)
  if (/^acme-staging/.test(hostname)) return new ImportRefusal('staging', 'it is an account at a staging CA')
  const first = taken.find((each) => new URL(each.url).origin === origin)
  if (first === undefined || first.url === url) return null
  return new ImportRefusal(
    'other-account',
    `the cluster keeps one account for each CA, and ${first.source} comes first`,
  )
}

/** Null if a refusal must be heard all the same. Otherwise a renewal with a wrong key would pass for a success. */
function needlessBeside(
  { source, certificate }: GatheredImport['certificates'][number],
  other: Certificate,
  isRefused: boolean,
): ImportRefusal | null {
  if (trustIn(other) < trustIn(certificate))
    return new ImportRefusal('less-trusted', `${source} has a more widely trusted one for these names`)
  if (isRefused && (other.notBefore >= certificate.notBefore || trustIn(other) > trustIn(certificate)))
    return null
  return new ImportRefusal(
    'older',
    `${source} has another for these names, valid until ${timeText(certificate.notAfter)}`,
  )
}

/** For each set of names the good certificate that is trusted most widely, and of those the one that lasts longest. */
function bestOf(
  paired: readonly PairingResult[],
): ReadonlyMap<string, GatheredImport['certificates'][number]> {
  const best = new Map<string, GatheredImport['certificates'][number]>()
  const isBetter = (a: Certificate, b: Certificate): boolean =>
    (trustIn(a) - trustIn(b) || a.notAfter - b.notAfter || compareText(a.fingerprint, b.fingerprint)) > 0
  for (const { source, result } of paired) {
    if (result instanceof ImportRefusal) continue
    const other = best.get(result.certificate.id)
    if (other === undefined || isBetter(result.certificate, other.certificate))
      best.set(result.certificate.id, { ...result, source })
  }
  return best
}

/** Traefik makes its acme.json before it has anything to store. */
function isBlank(bytes: Buffer): boolean {
  return bytes.length < 100 && ['', '{}'].includes(bytes.toString().trim())
}
