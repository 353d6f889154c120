import { randomUUID } from 'node:crypto'
import type { FastifyReply } from 'fastify'
import type { Member } from '../../../discovery/membership/types.ts'
import { askEach } from '../../../discovery/mesh/reports.ts'
import { PERMISSION_DENIED } from '../../../runtime/consul-texts.ts'
import { messageOf } from '../../../runtime/errors.ts'
import { pause, waitFor } from '../../../runtime/wait.ts'
import { announced, expectedMembers, isOlder } from '../../security/access/announcement.ts'
import { NOT_ENFORCING } from '../../security/access/cluster-boundary.ts'
import { conflict } from '../../security/access/errors.ts'
import { takeProof } from '../../security/access/recovery.ts'
import { BUILT_IN_TOKEN } from '../../security/access/state/built-in.ts'
import { isValidAt } from '../../security/access/state/directory.ts'
import { operatorToken, putToken } from '../../security/access/state/edits.ts'
import { put } from '../../security/access/state/records.ts'
import { nodeName } from '../api/node-names.ts'
import { HttpError } from '../base/errors.ts'
import { withoutRules } from '../base/permissions.ts'
import { type AccessContext, change } from './acl-route.ts'
import { idOfNamed } from './definitions.ts'
import { tokenAt } from './tokens.ts'

/** How long a switch waits for the living nodes to say that they follow it. */
const FOLLOW_MS = 5_000
/** How long `enable` then waits for them to accept the requests of this node. */
const ACCEPT_MS = 2_000
const ASK_AGAIN_MS = 100
const ASKED_AT_ONCE = 32

/** A new token that may do everything. */
interface Made {
  readonly accessor: string
  readonly secret: string
}

/** Names of the nodes that have not said that they follow a switch. */
interface Switched {
  readonly pending: readonly string[]
}

/**
 * Makes an operator token and denies by default, in one entry of the log. `anonymous`: names of the policies of callers without
 * a token; null leaves them as they are. `earlierTokens` counts the tokens that become valid with it.
 * @throws HttpError 403 if it is on, 500 among the members of another cluster; AccessError if a node could not follow
 */
export async function enable(
  context: AccessContext,
  reply: FastifyReply,
  { secret, anonymous }: { readonly secret: string; readonly anonymous: readonly string[] | null },
): Promise<Made & Switched & { readonly earlierTokens: number; readonly anonymous: readonly string[] }> {
  const now = Date.now()
  const token = operatorToken(secret, 'Bootstrap Token (Global Management)', now)
  const after = await change(context, reply, (directory) => {
    if (context.access.lacksRules) throw withoutRules(context.access)
    const since = directory.onSince('access')
    if (since !== null) {
      const text = `${PERMISSION_DENIED}: ACL bootstrap no longer allowed (reset index: ${since})`
      const help =
        'access control is on; if all tokens are lost, run `constellation access recover` on a host'
      throw new HttpError('HTTP_FORBIDDEN', 403, `${text}: ${help}`)
    }
    requireNoOlder(context)
    const operations = [...putToken(directory, token, now), put('switch', { id: 'access', isOn: true })]
    if (anonymous === null) return operations
    const policies = anonymous.map((name) => idOfNamed(directory, 'policy', name))
    return [
      ...operations,
      put('token', { ...tokenAt(directory, BUILT_IN_TOKEN.default), policies, roles: [], identities: [] }),
    ]
  })
  context.log.info({ accessor: token.id }, 'access control is switched on')
  const { records } = after
  const { policies, roles, identities } = tokenAt(after, BUILT_IN_TOKEN.default)
  const open = [
    ...policies.map((id) => records.policy.get(id)),
    ...roles.map((id) => records.role.get(id)),
    ...identities,
  ]
  const switched = await followed(context, after.onSince('access') ?? 0)
  // The answer of Consul's bootstrap has no place for these.
  if (switched.pending.length > 0)
    context.log.warn(
      { nodes: switched.pending },
      'some nodes have not confirmed access control, and may be open',
    )
  await awaitAcceptance(context)
  return {
    accessor: token.id,
    secret,
    anonymous: open.flatMap((each) => each?.name ?? []),
    earlierTokens:
      [...records.token.values()].filter((each) => each.secretHash !== '' && isValidAt(each, now)).length - 1,
    ...switched,
  }
}

/** Lets everybody do everything again. Tokens, policies and roles stay. @throws AccessError if a node would not follow */
export async function disable(context: AccessContext, reply: FastifyReply): Promise<Switched> {
  await change(context, reply, (directory) => {
    const strict = members(context).filter((member) => announced(member).isRequired)
    if (strict.length > 0) {
      throw conflict(
        `access.required is set on ${strict.map(({ name }) => name).join(', ')}: remove it there and restart first`,
      )
    }
    return directory.onSince('access') === null ? [] : [put('switch', { id: 'access', isOn: false })]
  })
  context.log.warn('access control is switched off')
  return followed(context, 0)
}

/** Makes an operator token for whoever has left `proof` in the data directory. @throws HttpError 403 */
export async function recover(context: AccessContext, reply: FastifyReply, proof: string): Promise<Made> {
  const { dataDir, node } = context.config
  if (!(await takeProof(dataDir, proof))) {
    const help = 'run `constellation access recover` as root on the host of this agent, with its --data-dir'
    throw new HttpError('HTTP_FORBIDDEN', 403, `${PERMISSION_DENIED}: ${help}`)
  }
  const secret = randomUUID()
  const token = operatorToken(secret, `Recovered on ${node.name}`, Date.now())
  // The limit on tokens does not count here: without a token nobody could make room.
  await change(context, reply, () => [put('token', token)])
  context.log.warn({ accessor: token.id }, 'an operator token was made by access recover')
  return { accessor: token.id, secret }
}

function requireNoOlder(context: AccessContext): void {
  const { consensus, membership } = context
  const unheard = consensus.status().peers.filter(({ id }) => membership.get(id) === undefined)
  const names = [
    ...members(context)
      .filter(isOlder)
      .map(({ name }) => name),
    ...unheard.map(({ id }) => `${nodeName(context, id)} (not heard from, so its release is unknown)`),
  ]
  if (names.length === 0) return
  throw conflict(
    `nodes of an older release would stay open to everybody: ${names.join(', ')}. Upgrade and start them, ` +
      'or take them out with `sudo constellation forget`',
  )
}

async function followed(context: AccessContext, onSince: number): Promise<Switched> {
  const { membership } = context
  const behind = () =>
    members(context).filter(
      (member) => member.id !== membership.local().id && announced(member).onSince !== onSince,
    )
  await waitFor(
    () => behind().every(({ status }) => status !== 'alive'),
    (listener) => membership.onChange(listener),
    FOLLOW_MS,
  )
  return { pending: behind().map(({ name }) => name) }
}

/**
 * A node with access control refuses the requests of this node until gossip tells it that this node has switched too, so the user's next
 * command could fail. Any other answer ends the wait, also the answer that no such report exists. Never rejects.
 */
async function awaitAcceptance({ membership, reports }: AccessContext): Promise<void> {
  const signal = AbortSignal.timeout(ACCEPT_MS)
  const others = membership
    .members()
    .filter(({ id, status }) => status === 'alive' && id !== membership.local().id)
  const refuses = ({ id }: Member): Promise<boolean> =>
    reports.ask(id, 'none', null, { timeoutMs: ACCEPT_MS, signal }).then(
      () => false,
      (error) => messageOf(error).includes(NOT_ENFORCING),
    )
  await askEach(others, ASKED_AT_ONCE, async (member) => {
    while (!signal.aborted && (await refuses(member))) await pause(ASK_AGAIN_MS, signal)
  })
}

function members({ membership, consensus }: AccessContext): readonly Member[] {
  return expectedMembers(membership, consensus.status())
}
