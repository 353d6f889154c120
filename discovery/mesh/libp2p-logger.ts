import type { ComponentLogger, Logger as Libp2pLogger } from '@libp2p/interface'
import type { Logger } from 'pino'
import { messageOf } from '../../runtime/errors.ts'
import { isMissingField } from './private-fields.ts'

/**
 * A cheap logger for libp2p: drops its traces and logs its errors at debug level. The mesh itself logs what an operator
 * needs to know. The exception is a missing private field, of which nobody else hears on an inbound connection. That is logged
 * as an error, once for each field.
 */
export function quietLogger(log: Logger): ComponentLogger {
  const told = new Set<string>()
  return { forComponent: (name) => scope(log, name, told) }
}

function scope(log: Logger, name: string, told: Set<string>): Libp2pLogger {
  const error = (formatter: unknown, ...args: unknown[]) => {
    const missing = args.find(isMissingField)
    if (missing !== undefined && !told.has(missing.message)) {
      told.add(missing.message)
      log.error({ code: missing.code }, missing.message)
    }
    if (log.isLevelEnabled('debug')) log.debug({ component: name }, render(formatter, args))
  }
  return Object.assign(() => {}, {
    error,
    trace: () => {},
    enabled: false,
    newScope: (child: string) => scope(log, `${name}:${child}`, told),
  })
}

function render(formatter: unknown, args: unknown[]): string {
  let next = 0
  return messageOf(formatter).replaceAll(/%[a-zA-Z]/g, () => messageOf(args[next++]))
}
