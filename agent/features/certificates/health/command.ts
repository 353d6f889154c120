import { readFile } from 'node:fs/promises'
import { certificateBlocks } from '../../../../providers/certificates/certificate.ts'
import { decodeText } from '../../../../runtime/encoding.ts'
import { messageOf } from '../../../../runtime/errors.ts'
import { counted } from '../../../../runtime/words.ts'
import type { ApiClient } from '../../../cli/api-client.ts'
import { type ClientOptions, connect } from '../../../cli/client-command.ts'
import { CliError } from '../../../cli/errors.ts'
import type { CliIo } from '../../../cli/io.ts'
import { checkText, failuresOf, trialText } from './check-text.ts'
import type { CheckAnswer, TrialAnswer } from './model.ts'
import { TRIAL_MS, TRIALS_MAX } from './shared.ts'

const CHECK_MS = 200_000

export interface CheckOptions extends ClientOptions {
  readonly roots?: string
  readonly trial: boolean
}

/** `constellation certificates check`. @throws CliError `CLI_FAILED` after the output, with what has failed */
export async function check(io: CliIo, names: readonly string[], options: CheckOptions): Promise<void> {
  const body = Buffer.from(options.roots === undefined ? '' : await rootsOf(options.roots))
  const api = await connect(options, io)
  if (io.isTerminal) io.note('Asking each host what its Traefik serves...')
  const request = { method: 'PUT', body, timeoutMs: CHECK_MS } as const
  const answer = (await api.expectJson(pathOf('check', names), request)) as CheckAnswer
  if (options.json !== true) io.print(checkText(answer))
  const tried = options.trial ? answer.triable.slice(0, TRIALS_MAX) : []
  const { trials, trialError } = await tryOut(io, api, tried, answer.triable.length)
  if (options.json === true) io.writeJson({ ...answer, trials, trialError })
  else if (trials.length > 0) io.print(['', ...trialText(trials)])
  const failures = [...failuresOf(answer, trials), ...(trialError === null ? [] : [trialError])]
  if (failures.length > 0) throw new CliError('CLI_FAILED', failures.join('; '))
}

/** A refusal, as without a quorum, must not cost the operator what the hosts have answered. */
async function tryOut(
  io: CliIo,
  api: ApiClient,
  names: readonly string[],
  triable: number,
): Promise<TrialAnswer & { readonly trialError: string | null }> {
  if (names.length === 0) return { trials: [], trialError: null }
  const others = triable > names.length ? ` of ${triable}; name others to try them` : ''
  io.note(
    `Trying the challenges for ${counted(names.length, 'name')}${others}. With DNS-01 this can take minutes...`,
  )
  try {
    const answer = await api.expectJson(pathOf('trial', names), {
      method: 'PUT',
      timeoutMs: TRIAL_MS + 10_000,
    })
    return { trials: (answer as TrialAnswer).trials, trialError: null }
  } catch (error) {
    if (!(error instanceof CliError)) throw error
    return { trials: [], trialError: `no challenge was tried (--no-trial leaves that out): ${error.message}` }
  }
}

function pathOf(route: string, names: readonly string[]): string {
  return `/api/v1/certificates/${route}?${new URLSearchParams(names.map((name) => ['name', name]))}`
}

/** The certificates in a file. A private key beside them must not leave this process. */
async function rootsOf(file: string): Promise<string> {
  const text = await readFile(file).then(decodeText, (error: unknown) => {
    throw new CliError('CLI_USAGE', `--roots: ${messageOf(error)}`)
  })
  const roots = certificateBlocks(text)
  if (roots.length === 0) throw new CliError('CLI_USAGE', `--roots: "${file}" holds no certificate in PEM`)
  return roots.join('\n')
}
