import { posix } from 'node:path'
import { InvalidArgumentError } from 'commander'
import type { HostSelector, Placement } from '../../../../providers/projects/project.ts'

const COPIES_MAX = 100

/** `any`, `n1,n2` or `meta.zone=attic,meta.disk=ssd`. @throws InvalidArgumentError, like all functions here */
export function hosts(value: string): HostSelector {
  if (value === 'any') return { kind: 'any' }
  const parts = value.split(',').map((part) => part.trim())
  if (parts.every((part) => /^[^=\s]+$/.test(part) && part !== 'any'))
    return { kind: 'nodes', nodes: [...new Set(parts)] }
  const pairs = parts.map((part) => /^meta\.([^=]+)=(.+)$/.exec(part) ?? [])
  const meta = Object.fromEntries(pairs.map(([, key, text]) => [key, text]))
  if (pairs.some((pair) => pair.length === 0))
    throw new InvalidArgumentError('It must be any, names such as n1,n2, or pairs such as meta.zone=attic.')
  if (Object.keys(meta).length < pairs.length)
    throw new InvalidArgumentError('A host must have all these pairs, so each key may occur once.')
  return { kind: 'meta', meta }
}

/** `3` or `2..5`. */
export function copies(value: string): Placement['copies'] {
  const [, least, most = least] = /^(\d+)(?:\.\.(\d+))?$/.exec(value) ?? []
  const [min, max] = [Number(least), Number(most)]
  if (min >= 1 && min <= max && max <= COPIES_MAX) return { min, max }
  const instead = max === 0 ? ' For none, use `constellation projects stop`.' : ''
  throw new InvalidArgumentError(`It must be a number 1-${COPIES_MAX}, or a range such as 2..5.${instead}`)
}

/** A whole number within bounds. */
export function whole(min: number, max: number): (value: string) => number {
  return (value) => {
    if (/^\d+$/.test(value) && Number(value) >= min && Number(value) <= max) return Number(value)
    throw new InvalidArgumentError(`It must be a whole number ${min}-${max}.`)
  }
}

/** As `whole`, with or without a percent sign. */
export function percent(max: number): (value: string) => number {
  return (value) => whole(1, max)(value.replace(/%$/, ''))
}

/** The name of a project. */
export function projectName(value: string): string {
  if (/^[a-z\d][a-z\d_-]*$/.test(value)) return value
  throw new InvalidArgumentError('The name of a project has only lower-case letters, digits, - and _.')
}

/** Collects the absolute paths of a repeated option, without trailing slashes. */
export function absolutePaths(value: string, earlier: readonly string[] = []): string[] {
  if (value.startsWith('/')) return [...earlier, posix.resolve(value)]
  throw new InvalidArgumentError(
    'It must be an absolute path. Volumes and relative folders are always copied.',
  )
}
