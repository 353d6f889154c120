import { NAMED_KINDS, SINGLE_KINDS } from '../caller.ts'
import { type PolicyRule, ruleText } from '../rules/parse.ts'
import type { Identity, Policy, Purpose, Token } from './records.ts'

/** The first two of each kind are Consul's. */
const idOf = (number: number): string => `00000000-0000-0000-0000-00000000000${number}`

/** Id of the policy that allows everything. */
export const MANAGEMENT_POLICY = idOf(1)
/** The accessors of the tokens that a node uses unless it was assigned others. */
export const BUILT_IN_TOKEN: Readonly<Record<Purpose, string>> = {
  default: idOf(2),
  dns: idOf(3),
  agent: idOf(4),
}

const EVERYTHING = [...NAMED_KINDS, ...SINGLE_KINDS]
const ORDINARY = EVERYTHING.filter((kind) => !['project', 'files', 'secret'].includes(kind))

/** The policies of every cluster. They cannot be changed. */
export const BUILT_IN_POLICIES: readonly Policy[] = [
  policy(1, 'global-management', 'Do everything', EVERYTHING, 'write'),
  // Backup jobs and dashboards have it. An upgrade must not show them the logs of containers, private repositories or secrets.
  policy(2, 'builtin/global-read-only', 'Read everything but projects, files and secrets', ORDINARY, 'read'),
  policy(3, 'builtin/catalog', 'Read all nodes and services', ['node', 'service'], 'read'),
  policy(4, 'builtin/metrics', 'Read the metrics', ['metrics'], 'read'),
  policy(5, 'builtin/traefik', 'Read the Traefik document', ['traefik'], 'read'),
  policy(6, 'builtin/projects', 'Deploy and manage projects, which amounts to root', ['project'], 'write'),
  policy(7, 'builtin/projects-read-only', 'Read the state and the logs of projects', ['project'], 'read'),
  policy(8, 'builtin/files', 'Add, change and remove all sources of files', ['files'], 'write'),
  policy(9, 'builtin/files-read-only', 'Read all sources and their files', ['files'], 'read'),
]

/** The tokens of every cluster, as they are until somebody changes them. They cannot be deleted. */
export const BUILT_IN_TOKENS: readonly Token[] = [
  token('default', 'Anonymous Token', []),
  token('dns', 'What DNS shows', [idOf(3)]),
  token('agent', 'What nodes may announce while services are restricted', []),
]

/** The rules that an identity stands for, as in Consul. */
export function identityRules({ kind, name }: Identity): readonly PolicyRule[] {
  const source = `${kind} identity ${name}`
  const writes = (name: string): PolicyRule => ({ kind, name, isPrefix: false, level: 'write', source })
  const reads = (kind: string): PolicyRule => ({ kind, name: '', isPrefix: true, level: 'read', source })
  if (kind === 'node') return [writes(name), reads('service')]
  return [writes(name), writes(`${name}-sidecar-proxy`), reads('service'), reads('node')]
}

function policy(
  number: number,
  name: string,
  description: string,
  kinds: readonly string[],
  level: PolicyRule['level'],
): Policy {
  const rules = kinds.map((kind) => `${ruleText({ kind, name: '', isPrefix: true, level })}\n`).join('')
  return { id: idOf(number), name, description, rules, datacenters: [] }
}

function token(purpose: Purpose, description: string, policies: readonly string[]): Token {
  const plain = { secretHash: '', roles: [], identities: [], local: false, createdAt: 0, expiresAt: 0 }
  return { ...plain, id: BUILT_IN_TOKEN[purpose], description, policies }
}
