import { join } from 'node:path'
import { runCommand } from '../../real/command.ts'
import { debianRoot } from '../../real/hosts/debian-root.ts'
import type { Host } from '../../real/hosts/host.ts'

/** The images that are made from packages of Debian 13, and those packages. They are downloaded when one is first needed. */
const FROM_DEBIAN_13 = { miniflux: 'miniflux', rabbitmq: 'rabbitmq-server' }

/** Makes images of real applications on a host; `images.sh` has their names. @throws Error with the output of the script */
export async function makeImages(host: Host, ...names: readonly string[]): Promise<void> {
  const script = [join(import.meta.dirname, 'images.sh'), names.join(' '), ...host.enter()]
  const isNewer = names.some((name) => name in FROM_DEBIAN_13)
  const DEBIAN_13 = isNewer ? await debianRoot(Object.values(FROM_DEBIAN_13), 'trixie') : ''
  const { code, err } = await runCommand('sh', script, {
    env: { DEBIAN_13 },
    timeoutMs: 300_000,
  })
  if (code !== 0) throw new Error(`the images could not be made on ${host.name}: ${err}`)
}
