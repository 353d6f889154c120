import { InvalidArgumentError } from 'commander'
import { hostOf } from '../../discovery/host-port.ts'
import { parseGoDuration } from '../../runtime/duration.ts'

const UINT64_MAX = 2n ** 64n - 1n

/** Text that is not empty. @throws InvalidArgumentError, like all functions here; commander turns it into exit code 64 */
export function nonEmpty(value: string): string {
  if (value === '') throw new InvalidArgumentError('It must not be empty.')
  return value
}

/** An IP address, with or without brackets, or the name of a host. */
export function host(value: string): string {
  const found = hostOf(value)
  if (found === null) throw new InvalidArgumentError('It must be an IP address or the name of a host.')
  return found
}

/** Collects the values of an option that may be given several times. */
export function repeated(value: string, previous: readonly string[] = []): readonly string[] {
  return [...previous, nonEmpty(value)]
}

/** The digits of an unsigned 64-bit number. */
export function uint64(value: string): string {
  if (!isUint64(value)) throw new InvalidArgumentError(`It must be a whole number 0-${UINT64_MAX}.`)
  return value
}

/** True for the digits of an unsigned 64-bit number. */
export function isUint64(text: string): boolean {
  return /^\d{1,20}$/.test(text) && BigInt(text) <= UINT64_MAX
}

/** A duration such as "15s" or "1m30s" within bounds, in milliseconds. */
export function duration(min: string, max: string): (value: string) => number {
  const [minMs, maxMs] = [parseGoDuration(min), parseGoDuration(max)]
  return (value) => {
    const refusal = new InvalidArgumentError(`It must be a duration ${min}-${max}, such as 15s or 1m30s.`)
    let ms: number
    try {
      ms = parseGoDuration(value)
    } catch {
      throw refusal
    }
    if (ms < minMs || ms > maxMs) throw refusal
    return ms
  }
}

/** Parses a whole number within bounds. */
export function wholeNumber(min: number, max: number): (value: string) => number {
  return (value) => {
    const number = Number(value)
    if (!/^\d+$/.test(value) || number < min || number > max) {
      throw new InvalidArgumentError(`It must be a whole number ${min}-${max}.`)
    }
    return number
  }
}
