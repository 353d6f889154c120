import { getSystemErrorMap } from 'node:util'

const ERRORS = new Map([...getSystemErrorMap()].map(([errno, [code, text]]) => [code, { errno, text }]))

/** An error of a call on a file, in the words of Node. */
export function fileError(
  code: string,
  syscall: string,
  path?: string,
  dest?: string,
): NodeJS.ErrnoException {
  const { errno, text } = ERRORS.get(code) ?? {}
  const paths = [path, dest].flatMap((each) => (each === undefined ? [] : ` '${each}'`)).join(' ->')
  // Most of these errors only mean that a file is absent, and a stack trace would cost more than the call.
  const { stackTraceLimit } = Error
  Error.stackTraceLimit = 0
  const error = new Error(`${code}: ${text}, ${syscall}${paths}`)
  Error.stackTraceLimit = stackTraceLimit
  return Object.assign(error, {
    ...{ errno, code, syscall },
    ...(path !== undefined && { path }),
    ...(dest !== undefined && { dest }),
  })
}

/** An error of a call on a socket or a process, in the words of Node. */
export function systemError(
  code: string,
  syscall: string,
  address?: string,
  port?: number,
): NodeJS.ErrnoException {
  const { errno, text } = ERRORS.get(code) ?? {}
  const place = address === undefined ? '' : ` ${address}${port === undefined ? '' : `:${port}`}`
  return Object.assign(new Error(`${syscall} ${code}${syscall === 'listen' ? `: ${text}` : ''}${place}`), {
    ...{ errno, code, syscall },
    ...(address !== undefined && { address }),
    ...(port !== undefined && { port }),
  })
}
