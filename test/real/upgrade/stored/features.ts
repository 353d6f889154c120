import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { makeCa } from '../../../providers/certificates/test-ca.ts'
import type { RealEngine } from '../../docker/engine.ts'

/** The value of the secret `password`, which the project `shop` mounts. */
export const PASSWORD = 'the password of the shop'
/** The content of `index.html` in the source `site`. */
export const PAGE = '<h1>Shop</h1>\n'

const COMPOSE = `services:
  app:
    image: localhost/bb:1
    command: [sleep, "9999"]
    stop_signal: SIGKILL
    network_mode: none
    secrets: [password]
    volumes: [./motd:/etc/motd:ro]
secrets: { password: { external: true } }
`

/** The variables of an agent that runs projects on this engine, and takes commands on `socket`. */
export function projectHostEnv(engine: RealEngine, socket: string): Record<string, string> {
  return {
    CONSTELLATION_HTTP_SOCKET: socket,
    ...engine.projectsEnv(),
  }
}

/** Stores a secret, a certificate, a source and a project with the command line of 0.2.0. Resolves when the project runs. */
export async function storeFeatures(
  folder: string,
  run: (line: string, input?: string) => unknown,
): Promise<void> {
  const files = { 'site/index.html': PAGE, 'shop/compose.yaml': COMPOSE, 'shop/motd': 'Welcome\n' }
  for (const each of ['site', 'shop']) mkdirSync(join(folder, each))
  for (const [path, text] of Object.entries(files)) writeFileSync(join(folder, path), text)
  const { chain, key } = makeCa().issue(['shop.example.com'])
  await run('secrets set password', PASSWORD)
  await run('certificates import --private-ca -', chain + key)
  await run(`files push site ${folder}/site`)
  await run(`deploy ${folder}/shop`)
}
