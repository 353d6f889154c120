import { constants, existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { messageOf } from '../../../../runtime/errors.ts'
import { refusal } from '../../../cluster/joining/errors.ts'
import { optionsOf } from '../../../config/feature-settings.ts'
import type { Config } from '../../../config/types.ts'
import { secretFileOf, secretIn } from '../../certificates/secret-file.ts'
import { CERTIFICATES_SETTINGS } from '../../certificates/settings.ts'

/** Whether the agent has still to make the secret, as it does at its start. One of an earlier release has made none. */
export function awaitsSecret(config: Config): boolean {
  return isAgents(config) && !existsSync(secretFileOf(config))
}

/** The secret with which the Traefik of this host gets the certificates; null while `awaitsSecret`. @throws JoinError */
export async function readSecret(config: Config): Promise<string | null> {
  if (awaitsSecret(config)) return null
  const file = secretFileOf(config)
  // Root reads this for Traefik, which sends it to the agent. So a link in the agent's folder would get it a file of root's.
  const flag = constants.O_RDONLY | (isAgents(config) ? constants.O_NOFOLLOW : 0)
  try {
    return secretIn(await readFile(file, { flag }))
  } catch (error) {
    const remedy = isAgents(config) ? 'Delete it' : 'Mend it, or unset certificates.secret_file'
    throw refusal(`${file} cannot be used: ${messageOf(error)}. ${remedy}, and repeat this command`)
  }
}

function isAgents(config: Config): boolean {
  return optionsOf(config, CERTIFICATES_SETTINGS).secretFile === null
}
