import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { buildExecutable, bundleProgram, type ForeignTarget } from '../build.ts'
import { npmPack, ROOT, run } from './files.ts'

/** The processors, by the names that Debian and OCI give them. */
export const ARCHITECTURES = {
  amd64: { node: 'x64', addon: 'classic-level.node', strip: 'x86_64-linux-gnu-strip' },
  arm64: { node: 'arm64', addon: 'classic-level.armv8.node', strip: 'aarch64-linux-gnu-strip' },
} as const

export type Architecture = keyof typeof ARCHITECTURES

/** The executable for Linux on one processor. Its package must bring libatomic.so.1. */
export interface Executable {
  readonly architecture: Architecture
  readonly bytes: Buffer
  /** The licence of the Node in it. */
  readonly nodeLicence: string
}

const ENTRY = join(ROOT, 'agent/main.ts')
/** The bundle is the same for all processors. */
let bundling: ReturnType<typeof bundleProgram> | undefined

/** Builds the executable in the folder `work`. For another processor than this machine's, npm fetches its Node. */
export async function executableFor(architecture: Architecture, work: string): Promise<Executable> {
  const names = ARCHITECTURES[architecture]
  const nodePackage = await unpackedNode(`node-linux-${names.node}`, work)
  const foreign: ForeignTarget = {
    addon: join(ROOT, `node_modules/classic-level/prebuilds/linux-${names.node}`, names.addon),
    strip: names.strip,
  }
  bundling ??= bundleProgram(ENTRY)
  const { output } = await buildExecutable({
    entry: ENTRY,
    bundled: await bundling,
    output: join(work, 'constellation'),
    node: join(nodePackage, 'bin/node'),
    ...(process.platform === 'linux' && process.arch === names.node ? {} : { foreign }),
  })
  return {
    architecture,
    bytes: readFileSync(output),
    nodeLicence: readFileSync(join(nodePackage, 'LICENSE'), 'utf8'),
  }
}

async function unpackedNode(name: string, work: string): Promise<string> {
  const installed = join(ROOT, 'node_modules/node/node_modules', name)
  if (existsSync(installed)) return installed
  const tarball = await npmPack(`${name}@${process.versions.node}`, work)
  await run('tar', ['-xzf', tarball, '-C', work, 'package/bin/node', 'package/LICENSE'])
  return join(work, 'package')
}
