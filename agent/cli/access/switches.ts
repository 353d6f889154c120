import { existsSync } from 'node:fs'
import type { Command } from 'commander'
import { repeated } from '../argument-values.ts'
import { type AnswerFields, type ClientOptions, connect } from '../client-command.ts'
import { type ConfigOptions, configLoader } from '../config-options.ts'
import { CliError } from '../errors.ts'
import type { CliIo } from '../io.ts'
import { requireAllMembers, unconfirmedNotes } from './absent-members.ts'
import { accessSubcommand, call, listed, show, showSecret } from './calls.ts'
import { warnOfPollers } from './poll-warning.ts'
import { disableWarnings } from './sign-in-warnings.ts'

const INSTALLED_CONFIG = '/etc/constellation/constellation.yaml'

/** `constellation access enable`. */
export function enableCommand(io: CliIo): Command {
  return accessSubcommand(
    'enable',
    'Deny by default on every node, and print the secret of a new operator token. Give your clients their tokens first.',
    'enable',
    'enable --anonymous builtin/metrics --anonymous builtin/traefik',
  )
    .option('--anonymous <policy>', 'policy for callers without a token; may be repeated', repeated)
    .option('--force', 'do not ask, although a member is down or a Traefik polls without a valid token')
    .action(
      async (
        options: ClientOptions & { readonly anonymous?: readonly string[]; readonly force?: boolean },
      ) => {
        const api = await connect(options, io)
        await requireAllMembers(api, io, options)
        await warnOfPollers(api, io, options)
        const answer = await call(api, '/api/v1/access/enable', { anonymous: options.anonymous })
        showSecret(io, options, answer)
        if (options.json === true) return io.note(unconfirmedNotes(answer))
        io.note([
          'Access control is on. Commands take the secret from CONSTELLATION_HTTP_TOKEN or --token-file.',
          `Callers without a token get: ${listed(answer.anonymous) || 'only /healthz and other public routes; no /metrics, no Traefik document'}.`,
          ...notesAfterEnable(answer),
        ])
      },
    )
}

/** `constellation access disable`. */
export function disableCommand(io: CliIo): Command {
  return accessSubcommand(
    'disable',
    'Let everybody do everything again. Tokens, policies and roles are kept. A published name and logins stop working.',
    'disable',
  ).action(async (options: ClientOptions) => {
    const api = await connect(options, io)
    const warnings = await disableWarnings(api)
    const answer = await call(api, '/api/v1/access/disable', {})
    show(io, options, answer, 'Access control is off.')
    io.note([...warnings, ...pendingNotes(answer)])
  })
}

/** `constellation access recover`. */
export function recoverCommand(io: CliIo): Command {
  return accessSubcommand(
    'recover',
    'Make a new operator token when all are lost. Run it as root on the host of the agent. The cluster needs a leader.',
    'recover',
    'recover --data-dir /srv/constellation',
  )
    .option('--data-dir <folder>', 'data directory of the agent (default: that of the configuration)')
    .option(
      '--config <file>',
      `configuration of the agent (env CONSTELLATION_CONFIG, default ${INSTALLED_CONFIG})`,
    )
    .action(async (options: ClientOptions & ConfigOptions) => {
      const { withProof } = await import('../../security/access/recovery.ts')
      const file =
        options.config ??
        (io.env.CONSTELLATION_CONFIG || (existsSync(INSTALLED_CONFIG) ? INSTALLED_CONFIG : null))
      const dataDir = options.dataDir ?? (await configLoader({}, file, io))().dataDir
      const api = await connect({ ...options, isWithoutToken: true }, io)
      try {
        showSecret(
          io,
          options,
          await withProof(dataDir, (proof) => call(api, '/api/v1/access/recover', { proof })),
        )
      } catch (error) {
        if (error instanceof CliError) throw error
        const { code } = error as NodeJS.ErrnoException
        throw new CliError(
          'CLI_FAILED',
          `cannot write into ${dataDir} (${code}): run this as root, with the --data-dir of the agent`,
        )
      }
    })
}

/** What the operator should look into, given the answer of `/api/v1/access/enable`. */
export function notesAfterEnable(answer: AnswerFields): readonly string[] {
  const earlier = `Tokens made earlier are valid now (${answer.earlierTokens}). Check that they are yours: constellation access token list`
  return [...(answer.earlierTokens === 0 ? [] : [earlier]), ...unconfirmedNotes(answer)]
}

function pendingNotes({ pending }: AnswerFields): readonly string[] {
  const nodes = listed(pending)
  return nodes === '' ? [] : [`warning: these nodes follow only once they reach the others: ${nodes}`]
}
