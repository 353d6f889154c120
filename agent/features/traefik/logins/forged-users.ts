import { DEFINITIONS } from '../../../../providers/traefik/logins/users.ts'
import { fieldsOf } from '../../../../runtime/json.ts'
import { inTurns } from '../../../../runtime/steps.ts'
import { explained, type Finding } from '../../../findings/finding.ts'
import { finding } from '../findings/codes.ts'
import { isTraefik } from '../poller.ts'
import { RECENT_MS } from '../pollers.ts'
import type { ReloadableTraefik } from '../reloadable-traefik.ts'
import type { Logins } from './logins.ts'

/** With these options, `forwardAuth`, `basicAuth` and `digestAuth` tell the application who has signed in. */
const USER_OPTIONS = ['authResponseHeaders', 'authResponseHeadersRegex', 'headerField']

/** Reports a Traefik that polls this agent and passes on the aliases of headers, if a login names its user in a header. */
export async function findForgeableUsers(
  node: string,
  logins: Logins,
  traefik: ReloadableTraefik,
): Promise<readonly Finding[]> {
  const poll = traefik
    .traefikPolls()
    .find(
      ({ userAgent, agoMs, deletesAliases }) => isTraefik(userAgent) && agoMs < RECENT_MS && !deletesAliases,
    )
  if (poll === undefined) return []
  const document = await traefik.latest()
  const { users } = logins.protection(document, { ...poll, isOnHostNetwork: poll.isOnHostNetwork ?? true })
  // The middlewares of the cluster are defined by no label, so only the routes that use them show those.
  const middlewares = [
    ...(await inTurns(DEFINITIONS.from(document.parts))),
    ...users.flatMap(({ steps }) => steps),
  ]
  if (!middlewares.some(({ value }) => namesUser(value))) return []
  const who = poll.isRemote ? `Traefik at ${poll.address}` : `Traefik on ${node}`
  const texts = explained(
    'behind a login, a visitor can pose as another user',
    `${who} passes on headers such as X_Auth_User`,
  )
  return [finding('login-user-forgeable', { node, ...texts })]
}

function namesUser(middleware: unknown): boolean {
  return Object.values(fieldsOf(middleware)).some((options) =>
    USER_OPTIONS.some((option) => String(fieldsOf(options)[option] ?? '') !== ''),
  )
}
