import { readFileSync } from 'node:fs'
import { decodeAscii } from '../../../runtime/encoding.ts'
import { ConfigError, fileReason } from '../../config/errors.ts'

/** The headers for the collector. @throws ConfigError, which quotes nothing of the file because that holds secrets */
export function readHeadersFile(file: string | null): Record<string, string> {
  if (file === null) return {}
  const refusal = (reason: string): ConfigError =>
    new ConfigError('CFG_INVALID', [
      { where: file, key: 'tracing.headers_file', what: reason, allowed: null },
    ])
  let text: string
  try {
    text = decodeAscii(readFileSync(file))
  } catch (error) {
    throw refusal(fileReason(error))
  }
  const headers = text.split('\n').flatMap((line, i) => {
    if (/^\s*(#|$)/.test(line)) return []
    const [, name, value] = /^([\w.-]+):([\t -~]+)$/.exec(line.trim()) ?? []
    if (value === undefined) throw refusal(`line ${i + 1} must have the form "Name: value"`)
    return [[name, value.trim()]]
  })
  return Object.fromEntries(headers)
}
