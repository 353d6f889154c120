import { relative } from 'node:path'
import { shellQuote } from '../../../runtime/shell-quote.ts'
import type { SelfCommand } from './node-process.ts'

/** What the user has to type, for the hints that `dev` prints. */
export interface DevInvocation {
  /** Runs this program: `constellation`, `dist/constellation`, `npx node agent/main.ts`. */
  readonly program: string
  /** Chooses another HTTP port. */
  readonly httpPort: string
}

/** Finds out how the user has started this program. */
export function invocationOf(
  { args }: SelfCommand,
  { argv0, env }: Pick<NodeJS.Process, 'argv0' | 'env'>,
): DevInvocation {
  const script = args.at(-1)
  if (script === undefined) return { program: shellQuote(argv0), httpPort: '--http-port' }
  return {
    // npm changes to the top of the checkout, and INIT_CWD is where the user stands.
    program: `npx node ${shellQuote(relative(env.INIT_CWD ?? '.', script))}`,
    httpPort: env.npm_lifecycle_event === 'start' ? '`npm start -- --http-port PORT`' : '--http-port',
  }
}
