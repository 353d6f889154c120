import { execFileSync } from 'node:child_process'

/** Release of the Traefik on the PATH, such as "3.7.1". Put another one there to try that. */
export const RELEASE =
  /^Version:\s+v?(\S+)/m.exec(execFileSync('traefik', ['version'], { encoding: 'utf8' }))?.[1] ?? ''
