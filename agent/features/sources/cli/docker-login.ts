import { readLoginsFor } from '../../../../providers/projects/images/logins.ts'
import { IDENTITY_TOKEN } from '../../../../providers/projects/images/registry-answer.ts'
import { OCI_SCHEME } from '../../../../providers/sources/origins/oci/name.ts'
import type { OriginCredentials } from '../../../../providers/sources/source.ts'
import { messageOf } from '../../../../runtime/errors.ts'
import type { ClientOptions } from '../../../cli/client-command.ts'
import type { CliIo } from '../../../cli/io.ts'
import { connectPrivately } from '../../../cli/private-line.ts'

/**
 * Stores the caller's `docker login` for the registry of an artifact as a secret of the cluster, and returns how an origin names it.
 * Returns null if there is none, or after a warning if it cannot be used, since the artifact may be public.
 */
export async function storeDockerLogin(
  io: CliIo,
  options: ClientOptions,
  url: string,
): Promise<Pick<OriginCredentials, 'user' | 'secret'> | null> {
  const { logins, warnings } = await readLoginsFor([url.slice(OCI_SCHEME.length)], io.env)
  for (const warning of warnings) io.note(`warning: ${warning}`)
  if (logins[0] === undefined) return null
  const { registry, username: user, password } = logins[0]
  // The name holds the registry, so that no source sends a later password to another registry. A registry has no underscore.
  const secret = `login_${registry}__${user}`.replace(/[^\w.-]/g, '_')
  try {
    if (user === IDENTITY_TOKEN) throw new Error('it is an identity token; give --user and --secret')
    const api = await connectPrivately(options, io, 'logins')
    await api.expect(`/api/v1/secrets/${secret}`, {
      method: 'PUT',
      headers: { 'content-type': 'application/octet-stream' },
      body: Buffer.from(password),
    })
  } catch (error) {
    io.note(`warning: Your login for ${registry} is not used: ${messageOf(error)}`)
    return null
  }
  io.note(`Your login for ${registry} is now the secret "${secret}".`)
  return { user, secret }
}
