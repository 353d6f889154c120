import { globSync, mkdirSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { ROOT, run } from '../../scripts/package/files.ts'

/** Where `npm run test:packages` puts the packages. `TEST_PACKAGES` names a folder with others to try. */
export const PACKAGES = process.env.TEST_PACKAGES ?? join(ROOT, 'dist/test-packages')
/** Debian's name for the processor of this machine. */
export const ARCHITECTURE = process.arch === 'x64' ? 'amd64' : process.arch

/** Path of the package whose name ends like this. @throws Error unless there is exactly one */
export function built(ending: string): string {
  const found = globSync(`*${ending}`, { cwd: PACKAGES })
  if (found.length !== 1) throw new Error(`${PACKAGES} has ${found.length} files that end with ${ending}`)
  return join(PACKAGES, found.join())
}

/** Path of the Debian package on a host that sees `PACKAGES` as /mnt. */
export function debOnHost(): string {
  return `/mnt/${basename(built(`_${ARCHITECTURE}.deb`))}`
}

/** Unpacks the files of the container image into a folder, and answers that. */
export async function unpackImage(architecture: string, folder: string): Promise<string> {
  mkdirSync(folder, { recursive: true })
  await run('tar', ['-xf', built(`_${architecture}.oci.tar`), '-C', folder])
  const [{ Layers }] = JSON.parse(readFileSync(join(folder, 'manifest.json'), 'utf8'))
  await run('tar', ['-xf', join(folder, Layers[0]), '-C', folder])
  return folder
}

/** The search path without the Node of this project. */
export const USER_PATH = (process.env.PATH ?? '')
  .split(':')
  .filter((folder) => !folder.includes('node_modules'))
  .join(':')

/** Runs a program in a folder as from a user's shell: on the Node of the machine, and outside of our npm script. */
export function asUser(folder: string, ...command: string[]): Promise<string> {
  return run('env', ['--chdir', folder, ...command], {
    PATH: USER_PATH,
    npm_config_local_prefix: undefined,
    npm_config_prefer_offline: 'true',
    npm_config_audit: 'false',
  })
}
