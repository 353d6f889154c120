import { type Issuers, knownRoots } from '../../../../providers/certificates/import/chain.ts'
import {
  type FileOutcome,
  type GatheredImport,
  gather,
  LEFTOVERS,
} from '../../../../providers/certificates/import/gather.ts'
import { REQUEST_BYTES_MAX, REQUEST_ITEMS_MAX } from '../../../../providers/certificates/import/limits.ts'
import { OUTCOMES } from '../../../../providers/certificates/import/outcome.ts'
import type { ImportRequest } from '../../../../providers/certificates/import/plan.ts'
import { messageOf } from '../../../../runtime/errors.ts'
import type { ApiClient } from '../../../cli/api-client.ts'
import type { ClientOptions } from '../../../cli/client-command.ts'
import { CliError } from '../../../cli/errors.ts'
import { inputText, readInput } from '../../../cli/input.ts'
import type { CliIo } from '../../../cli/io.ts'
import { connectPrivately } from '../../../cli/private-line.ts'
import type { ImportAnswer } from '../manage/import-route.ts'
import { readInputFiles } from './input-files.ts'

export interface ImportOptions extends ClientOptions {
  readonly passphraseFile?: string
  readonly privateCa?: boolean
  readonly force?: boolean
  readonly replaceAccount?: boolean
  readonly dryRun?: boolean
}

interface Result extends FileOutcome {
  readonly notes: readonly string[]
}

/** A certificate or an account on its way to the agent. */
interface Item extends Partial<Pick<ImportRequest, 'certificates' | 'accounts'>> {
  readonly source: string
  readonly notes: readonly string[]
}

/** The agent waits for a leader in each. */
const ATTEMPTS_MAX = 3
const OPEN =
  'note: access control is off, so every local user can get at the cluster key, and with it at these private keys; see `constellation access enable --help`'

/** `certificates import`. It fails if anything is refused, or if nothing is usable; the good ones are stored all the same. */
export async function runImport(io: CliIo, paths: readonly string[], options: ImportOptions): Promise<void> {
  const { dryRun = false, force = false, replaceAccount = false } = options
  const api = await connectPrivately(options, io, 'private keys')
  const passphrase = await passphraseOf(options, paths, io)
  const { files, unread } = await readInputFiles(paths, io)
  let known: Issuers | undefined
  const roots = (): Issuers => (known ??= knownRoots())
  const gathered = gather(files, {
    passphrase,
    roots,
    nowMs: Date.now(),
    isPrivateCa: options.privateCa === true,
  })

  const results: Result[] = []
  let isOpen = false
  let failure: unknown
  try {
    for (const batch of batchesOf(itemsOf(gathered))) {
      const certificates = batch.flatMap((item) => item.certificates ?? [])
      const accounts = batch.flatMap((item) => item.accounts ?? [])
      const json = { certificates, accounts, dryRun, force, replaceAccount }
      const answer = await send(api, json)
      isOpen = answer.isOpen
      for (const [at, outcome] of answer.outcomes.entries()) {
        const { source = '', notes = [], accounts: [account] = [] } = batch[at] ?? {}
        const isTaken = outcome.code === null
        results.push({
          source,
          ...outcome,
          notes: isTaken ? [...notes, ...elsewhere(account?.url, answer.directory)] : [],
        })
      }
    }
  } catch (error) {
    if (results.length === 0) throw error
    failure = error
  }
  const isUseless =
    gathered.certificates.length === 0 &&
    (gathered.accounts.length === 0 || gathered.leftOut.some(({ code }) => LEFTOVERS.includes(code ?? '')))
  results.push(...[...unread, ...gathered.leftOut].map((each) => ({ ...each, notes: [] })))
  if (options.json === true) io.writeJson({ dryRun, results })
  else report(io, results, dryRun)
  if (isOpen && !dryRun && results.some(isChange)) io.note(OPEN)
  if (failure !== undefined)
    throw new CliError('CLI_FAILED', `${messageOf(failure)}; run the command again to import the rest`)
  if (results.some(({ outcome }) => outcome === 'refused')) io.exitCode = 1
  else if (isUseless) throw new CliError('CLI_FAILED', 'the files hold no certificate that can be imported')
}

/** Sending twice does no harm, so an election in the middle of a long import need not end it. */
async function send(api: ApiClient, json: object): Promise<ImportAnswer> {
  for (let attempt = 1; ; attempt++) {
    const response = await api.send('/api/v1/certificates/import', { method: 'POST', json })
    if (response.status === 200) return api.parse(response.body) as ImportAnswer
    if (response.status !== 500 || attempt === ATTEMPTS_MAX) throw api.refusal(response)
  }
}

/** The first line of the file, as OpenSSL reads it. */
async function passphraseOf(
  { passphraseFile }: ImportOptions,
  paths: readonly string[],
  io: CliIo,
): Promise<string | undefined> {
  if (passphraseFile === undefined) return undefined
  if (passphraseFile === '-' && paths.includes('-'))
    throw new CliError('CLI_USAGE', 'standard input cannot hold both the passphrase and the certificates')
  const bytes = await readInput(passphraseFile, io).catch(() => {
    // The name may be the passphrase itself.
    throw new CliError('CLI_FAILED', 'cannot read the file of --passphrase-file')
  })
  return inputText(bytes, passphraseFile).split(/\r?\n/)[0]
}

/** The agent answers for certificates first. */
function itemsOf({ certificates, accounts }: GatheredImport): readonly Item[] {
  return [
    ...certificates.map(({ source, notes, certificate, key, root }) => ({
      source,
      notes,
      // The agent may not know a root of this host.
      certificates: [{ chain: certificate.chain + (root ?? ''), key, privateCa: root === null }],
    })),
    ...accounts.map(({ source, url, key }) => ({ source, notes: [], accounts: [{ url, key }] })),
  ]
}

function batchesOf(items: readonly Item[]): readonly (readonly Item[])[] {
  const batches: Item[][] = []
  let bytes = Number.POSITIVE_INFINITY
  for (const item of items) {
    const { length } = JSON.stringify(item)
    if (bytes + length > REQUEST_BYTES_MAX / 2 || batches.at(-1)?.length === REQUEST_ITEMS_MAX) {
      batches.push([])
      bytes = 0
    }
    batches.at(-1)?.push(item)
    bytes += length
  }
  return batches
}

function elsewhere(accountUrl: string | undefined, directory: string): readonly string[] {
  if (accountUrl === undefined || new URL(accountUrl).origin === new URL(directory).origin) return []
  return [`the cluster orders at ${directory}; set certificates.directory to use this account`]
}

function isChange({ outcome }: Result): boolean {
  return outcome === 'added' || outcome === 'replaced'
}

/** Refusals go to standard error, which is what cron and certbot pass on. */
function report(io: CliIo, results: readonly Result[], dryRun: boolean): void {
  for (const result of results) {
    const { outcome, source, subject, code, message, notes } = result
    const what = code === null ? subject : [subject && `${subject} in`, source].filter(Boolean).join(' ')
    const line = `${outcome.padEnd(10)}${what}: ${message}`
    if (outcome === 'refused') io.note(line)
    else io.print([line, ...(isChange(result) ? notes : []).map((note) => `${''.padEnd(10)}note: ${note}`)])
  }
  const counts = OUTCOMES.map(
    (outcome) => [results.filter((each) => each.outcome === outcome).length, outcome] as const,
  )
  if (results.length > 3)
    io.print(counts.flatMap(([count, outcome]) => (count > 0 ? `${count} ${outcome}` : [])).join(', '))
  if (dryRun) io.print('dry run: nothing was stored')
}
