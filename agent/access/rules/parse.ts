import { NAMED_KINDS, SINGLE_KINDS } from '../caller.ts'
import { invalid } from '../errors.ts'
import { type Assignment, readAssignments } from './assignments.ts'

/** What a rule can say. Among rules about the same name, the one that stands later here wins. */
export const LEVELS = ['read', 'list', 'write', 'deny'] as const

/** One rule of a policy. A kind without names has the empty prefix. */
export interface Rule {
  readonly kind: string
  readonly name: string
  readonly isPrefix: boolean
  readonly level: (typeof LEVELS)[number]
  /** Where it stands, for people: `policy web`. */
  readonly source: string
}

// Policies that were written for Consul may have rules about features that do not exist here. They grant nothing.
const NAMED: readonly string[] = [...NAMED_KINDS, 'query', 'identity']
const SINGLE: readonly string[] = [...SINGLE_KINDS, 'mesh', 'peering']

/** Reads the rules of a policy, in HCL or JSON. @throws AccessError `ACL_INVALID` with the line of the first mistake */
export function parseRules(text: string, source: string): readonly Rule[] {
  try {
    return readAssignments(text)
      .filter(({ path }) => !(path.length === 3 && path[2] === 'intentions'))
      .map((assignment) => ruleOf(assignment, source))
  } catch (error) {
    throw error instanceof SyntaxError ? invalid(`Failed to parse ACL rules: ${error.message}`) : error
  }
}

/** A rule as it is written in HCL. */
export function ruleText({ kind, name, isPrefix, level }: Omit<Rule, 'source'>): string {
  if (SINGLE.includes(kind)) return `${kind} = "${level}"`
  return `${kind}${isPrefix ? '_prefix' : ''} ${JSON.stringify(name)} { policy = "${level}" }`
}

function ruleOf({ path, value, line }: Assignment, source: string): Rule {
  const [word = '', name = '', field] = path
  const mistake = (text: string) => new SyntaxError(`line ${line}: ${text}`)
  const isSingle = SINGLE.includes(word)
  const kind = word.replace(/_prefix$/, '')
  if (!isSingle && !NAMED.includes(kind)) {
    const known = `${NAMED_KINDS.join(', ')} (each also with _prefix), ${SINGLE_KINDS.join(', ')}`
    throw mistake(`${JSON.stringify(word)} is no resource; there are ${known}`)
  }
  const about = { kind, name, isPrefix: isSingle || kind !== word, source }
  if (isSingle ? path.length !== 1 : path.length !== 3 || field !== 'policy') {
    throw mistake(`write it like ${ruleText({ ...about, level: 'read' })}`)
  }
  const allowed = LEVELS.filter((level) => level !== 'list' || kind === 'key')
  const level = allowed.find((each) => each === value?.toLowerCase())
  if (level === undefined) {
    throw mistake(`Invalid ${word} policy ${JSON.stringify(value)}; allowed: ${allowed.join(', ')}`)
  }
  return { ...about, level }
}
