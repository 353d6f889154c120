import type { ComponentLogger, Logger as Libp2pLogger } from '@libp2p/interface'
import type { Logger } from 'pino'
import { messageOf } from '../../runtime/errors.ts'

/**
 * A cheap logger for libp2p: drops its traces and logs its errors at debug level. The mesh itself logs what an operator
 * needs to know.
 */
export function quietLogger(log: Logger): ComponentLogger {
  return { forComponent: (name) => scope(log, name) }
}

function scope(log: Logger, name: string): Libp2pLogger {
  const error = (formatter: unknown, ...args: unknown[]) => {
    if (log.isLevelEnabled('debug')) log.debug({ component: name }, render(formatter, args))
  }
  return Object.assign(() => {}, {
    error,
    trace: () => {},
    enabled: false,
    newScope: (child: string) => scope(log, `${name}:${child}`),
  })
}

function render(formatter: unknown, args: unknown[]): string {
  let next = 0
  return messageOf(formatter).replaceAll(/%[a-zA-Z]/g, () => messageOf(args[next++]))
}
