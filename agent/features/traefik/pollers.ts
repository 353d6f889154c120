import type { FastifyRequest } from 'fastify'
import { type Static, Type } from 'typebox'
import type { Member } from '../../../discovery/membership/types.ts'
import type { Poll } from '../../../providers/traefik/polls/polls.ts'
import type { Host } from '../../contract/host.ts'
import { allParams, hasParam } from '../../http/base/query.ts'
import type { Routes } from '../../http/route-table.ts'
import { BUILT_IN_TOKEN } from '../../security/access/state/built-in.ts'
import { isTraefik, mayPoll } from './poller.ts'

const REPORT = 'traefik-pollers'
const ASK_MS = 2000
const POLLERS_MAX = 64
/** Who has not polled for this long has stopped. */
export const RECENT_MS = 120_000
/** Somebody who looks at the document once or twice does not depend on it. */
const POLLS_MIN = 3

const PollerSchema = Type.Object({
  node: Type.String({ description: 'Whose agent it polls' }),
  address: Type.String(),
  userAgent: Type.String(),
  status: Type.Integer({ description: 'Of its last poll' }),
  agoMs: Type.Integer(),
  token: Type.String({ description: 'none, unknown, weak (it lacks the right) or valid' }),
  isRemote: Type.Optional(Type.Boolean({ description: 'It runs on another host than that agent' })),
  providers: Type.Optional(Type.Array(Type.String(), { description: 'Only of the managed Traefik' })),
  entryPoints: Type.Optional(Type.Array(Type.String(), { description: 'Only of a Traefik that lists them' })),
})

const AnswerSchema = Type.Object({
  pollers: Type.Array(PollerSchema),
  needsToken: Type.Boolean({
    description: 'Whether access control, once on, refuses a poll without a token',
  }),
  missing: Type.Array(Type.String(), { description: 'Nodes that gave no answer' }),
})

type Poller = Static<typeof PollerSchema>

/** Who polls the agents of the cluster. */
export class Pollers {
  readonly #with: Pick<Host, 'reports' | 'membership'>

  /** Also answers the other nodes. `traefik`: null while the provider is off on this one. */
  constructor(
    host: Pick<Host, 'reports' | 'membership'>,
    traefik: { recentPolls(): readonly (Poll & { readonly agoMs: number })[] } | null,
  ) {
    this.#with = host
    host.reports.offer(REPORT, () =>
      (traefik?.recentPolls() ?? [])
        .filter(
          ({ userAgent, count, agoMs }) => agoMs < RECENT_MS && (isTraefik(userAgent) || count >= POLLS_MIN),
        )
        .map(({ address, userAgent, status, agoMs, token, providers, entryPoints, isRemote }) => ({
          ...(isRemote && { isRemote }),
          ...(providers && { providers }),
          ...(entryPoints && { entryPoints }),
          address,
          userAgent,
          status,
          agoMs,
          token,
        })),
    )
  }

  /** Whether there are Traefiks, and each is known to lack a provider. */
  async allLack(provider: string): Promise<boolean> {
    return (
      proxiesAmong(await this.ask())?.every(({ providers }) => providers?.includes(provider) === false) ??
      false
    )
  }

  /** Returns the entry points that any Traefik has; null unless there are Traefiks, and each tells its own. */
  async entryPoints(): Promise<readonly string[] | null> {
    const proxies = proxiesAmong(await this.ask())
    if (!proxies?.every(({ entryPoints }) => entryPoints)) return null
    return [...new Set(proxies.flatMap(({ entryPoints = [] }) => entryPoints))]
  }

  /** Asks the living nodes, this one too. Never rejects. */
  async ask(): Promise<{ readonly pollers: readonly Poller[]; readonly missing: readonly string[] }> {
    const members = this.#with.membership.members().filter(({ status }) => status !== 'left')
    const { answers } = await this.#with.reports.askAll(
      members.filter(({ status }) => status === 'alive'),
      { name: REPORT, question: () => null, read: pollersIn, timeoutMs: ASK_MS },
    )
    return {
      pollers: members.flatMap((member) => answers.get(member) ?? []),
      missing: members.filter((member) => !answers.has(member)).map(({ name }) => name),
    }
  }
}

/** Returns null if there is none, or if a node has not answered. */
function proxiesAmong({ pollers, missing }: Awaited<ReturnType<Pollers['ask']>>): readonly Poller[] | null {
  // Our own commands send no user agent, and people use curl.
  const proxies = pollers.filter(({ userAgent }) => !/^(curl\/|$)/.test(userAgent))
  return missing.length === 0 && proxies.length > 0 ? proxies : null
}

function pollersIn(answer: unknown, { name }: Member): readonly Poller[] {
  if (!Array.isArray(answer)) throw new Error('the answer is no list')
  return answer.slice(0, POLLERS_MAX).map((each) => {
    const { address, userAgent, status, agoMs, token, providers, entryPoints, isRemote } = Object(each)
    return {
      node: name,
      address: String(address ?? '').replace(/^::ffff:/, ''),
      userAgent: String(userAgent),
      status: Number(status),
      agoMs: Number(agoMs),
      token: String(token),
      ...(isRemote === true && { isRemote }),
      ...(Array.isArray(providers) && { providers: providers.map(String) }),
      ...(Array.isArray(entryPoints) && { entryPoints: entryPoints.map(String) }),
    }
  })
}

/** /api/v1/traefik/pollers. */
export function addPollersRoute(routes: Routes, pollers: Pick<Pollers, 'ask'>): void {
  routes.add({
    method: 'GET',
    url: '/api/v1/traefik/pollers',
    permission: 'operator:read',
    summary: 'Who has polled any node in the last two minutes, and with what kind of token.',
    query: Type.Object({
      anonymous: Type.Optional(
        Type.Unknown({ description: 'A policy to suppose for callers without a token; may be repeated' }),
      ),
    }),
    responses: { 200: { description: 'OK', json: AnswerSchema } },
    answer: async (request) => ({ ...(await pollers.ask()), needsToken: needsToken(request) }),
  })
}

function needsToken({ server, query }: FastifyRequest): boolean {
  const { directory } = server.access
  const policies = allParams(query, 'anonymous').flatMap(
    (name) => (directory.named('policy', name) ?? directory.records.policy.get(name))?.id ?? [],
  )
  const grants = hasParam(query, 'anonymous')
    ? { policies, roles: [], identities: [] }
    : directory.records.token.get(BUILT_IN_TOKEN.default)
  return grants === undefined || !mayPoll(directory.rightsOf(grants))
}
