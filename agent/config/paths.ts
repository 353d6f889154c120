import { existsSync } from 'node:fs'
import { homedir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import type { ConfigContext, Given } from './given.ts'
import type { FoundValue } from './types.ts'

/** Earlier releases looked for the files of these settings from the working directory. */
const ONCE_FROM_WORKING_DIRECTORY = /^(etcd|notify|tracing|checks|providers\.tailscale)\./

/** Makes a path absolute. `~/` is the home folder, and any other relative path starts at `folder`. */
export function absolutePath(path: string, env: ConfigContext['env'], folder = '.'): string {
  return path.startsWith('~/') ? join(env.HOME ?? homedir(), path.slice(2)) : resolve(folder, path)
}

/**
 * Makes the path of the setting `key` absolute. One in the YAML file starts at the folder of that file, so that it does not depend
 * on where the agent starts. One that worked from the working directory keeps its meaning, with a warning in `given`.
 * @param folder the folder of the YAML file; `.` for a flag or a variable
 */
export function resolveSetting(
  key: string,
  { value, where }: FoundValue,
  folder: string,
  given: Given,
): FoundValue {
  const typed = String(value)
  const { env } = given.surroundings
  const path = absolutePath(typed, env, folder)
  const former = ONCE_FROM_WORKING_DIRECTORY.test(key) ? absolutePath(typed, env) : path
  // A socket is missing while its server is down, so its folder has to tell.
  const isInUse = (): boolean =>
    existsSync(former) ||
    (key.endsWith('socket') && existsSync(dirname(former)) && !existsSync(dirname(path)))
  if (former === path || !isInUse()) return { value: path, where, typed }
  const what = `is found from the working directory, and not from the folder of this file; write ${JSON.stringify(former)}`
  given.warnings.push({ where, key, what, allowed: null })
  return { value: former, where, typed }
}
