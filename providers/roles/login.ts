import { createReadStream } from 'node:fs'
import { join } from 'node:path'
import type { ServiceInstance } from '../../discovery/catalog/types.ts'
import { formatHostPort, type HostPort } from '../../discovery/host-port.ts'
import { decodeText } from '../../runtime/encoding.ts'
import { readUpTo } from '../../runtime/read.ts'
import { RoleError } from './errors.ts'

const FILE_BYTES_MAX = 8192
const FIELD = /^(user|password|database|to)=(.*)$/
/** Whoever registers a service chooses its name, which must not lead out of the folder. */
const FILE_NAME = /^\w[\w.-]*$/

/** How the agent logs in to one database. A field that is not given is "". */
export interface DatabaseLogin {
  readonly user: string
  readonly password: string
  readonly database: string
  /** What to do if the database does not let the agent in, as the end of a sentence. */
  readonly advice: string
}

/**
 * The login for a port of an instance, from the file in `folder` that has the name of its service. It is empty unless the instance
 * may have it. Anybody who may register the service through the API could name a server of their own, so such an instance gets
 * the login only at an address that the file lists. Never rejects: `advice` says what is wrong.
 */
export async function loginFor(
  folder: string | null,
  { name, source }: Pick<ServiceInstance, 'name' | 'source'>,
  place: HostPort,
): Promise<DatabaseLogin> {
  const none = (advice: string): DatabaseLogin => ({ user: '', password: '', database: '', advice })
  if (folder === null) return none('set providers.roles.login_dir')
  if (!FILE_NAME.test(name)) return none('give the service a name of letters, digits, "_", "." and "-"')
  const file = join(folder, name)
  let fields: ReadonlyMap<string, string>
  try {
    fields = await readFields(file)
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    if (code === 'ENOENT') return none(`write the login into ${file}`)
    return none(`${file} ${error instanceof RoleError ? message : `cannot be read (${code ?? 'no text'})`}`)
  }
  const own = source?.kind === 'docker' ? source.name : formatHostPort(place)
  const allowed = fields.get('to')?.split(/\s*,\s*/)
  if (!(allowed?.includes(own) ?? source !== undefined))
    return none(`if "${own}" is your database, list it in the line to= of ${file}`)
  const field = (key: string): string => fields.get(key) ?? ''
  return {
    user: field('user'),
    password: field('password'),
    database: field('database'),
    advice: `correct ${file}`,
  }
}

/** The error for a database that does not let the agent in. @param said the words of the database */
export function loginError({ password, advice }: DatabaseLogin, said: string): RoleError {
  const what = password === '' ? 'it needs a login' : 'it refuses the login'
  return new RoleError('ROL_LOGIN', `${what} (${said.replace(/\.$/, '')}); ${advice}`)
}

/** A file of one line is the password alone, so that the container can use the same file as its secret. */
async function readFields(file: string): Promise<ReadonlyMap<string, string>> {
  const tooLarge = (): Error => new RoleError('ROL_LOGIN', `has more than ${FILE_BYTES_MAX} bytes`)
  const lines = decodeText(await readUpTo(createReadStream(file), FILE_BYTES_MAX, tooLarge))
    .split(/\r?\n/)
    .filter((line) => line !== '')
  const [first = ''] = lines
  if (lines.length === 1 && !FIELD.test(first)) return new Map([['password', first]])
  return new Map(
    lines.map((line) => {
      const [, key, value = ''] = FIELD.exec(line) ?? []
      if (key === undefined)
        throw new RoleError('ROL_LOGIN', 'may only have the lines user=, password=, database= and to=')
      return [key, key === 'password' ? value : value.trim()]
    }),
  )
}
