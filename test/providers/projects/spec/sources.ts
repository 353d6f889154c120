import { chmodSync, mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { BundleFiles } from '../../../../providers/projects/model/packing.ts'
import { type Analysis, analyse } from '../../../../providers/projects/spec/analyse.ts'
import type { ProjectDisk } from '../../../../providers/projects/spec/collecting/disk.ts'
import { revisionDisk } from '../../../../providers/projects/spec/collecting/revision-disk.ts'
import { remarkLine } from '../../../../providers/projects/spec/remark.ts'
import type { SourceEntry } from '../../../../providers/sources/entry.ts'
import { buildManifest, hashOf } from '../../../../providers/sources/manifest.ts'

/** The content of files, by their paths. A path that ends with a slash is an empty folder. */
export type Files = Readonly<Record<string, string | Buffer>>

/** A bundle of a `compose.yaml` and further files. */
export function bundleOf(
  yaml: string,
  files: Files = {},
  variables: BundleFiles['variables'] = {},
): BundleFiles {
  const all = Object.entries({ 'compose.yaml': yaml, ...files })
  return {
    composeFiles: ['compose.yaml'],
    files: all.map(([path, content]) => ({ path, base64: Buffer.from(content).toString('base64') })),
    variables,
  }
}

/** The analysis of a bundle, with each remark as a line. */
export async function read(
  bundle: BundleFiles,
): Promise<{ shape: Analysis['shape']; refusals: string[]; notes: string[] }> {
  const { shape, refusals, notes } = await analyse(bundle, 'shop')
  return { shape, refusals: refusals.map(remarkLine), notes: notes.map(remarkLine) }
}

/** A file with the service `web`, whose own lines begin at line 4, and then `rest`. */
export function web(lines: readonly string[], rest = ''): string {
  return ['services:', '  web:', '    image: nginx', ...lines.map((line) => `    ${line}`), rest].join('\n')
}

/** Writes files below a folder, and answers that. Scripts become executable. */
export function write(folder: string, files: Files): string {
  for (const [path, content] of Object.entries(files)) {
    const file = join(folder, path)
    mkdirSync(path.endsWith('/') ? file : dirname(file), { recursive: true })
    if (!path.endsWith('/')) writeFileSync(file, content)
    if (path.endsWith('.sh')) chmodSync(file, 0o755)
  }
  return folder
}

/** As `Files`, with links. */
export type Tree = Readonly<Record<string, Files[string] | { readonly link: string }>>

/** A revision of a source with these files. Scripts are executable. */
export async function diskOf(name: string, tree: Tree): Promise<ProjectDisk> {
  const blobs = new Map<string, Buffer>()
  const entries = Object.entries(tree).map(([path, content]): SourceEntry => {
    if (path.endsWith('/')) return { kind: 'folder', path: path.slice(0, -1) }
    if (typeof content === 'object' && 'link' in content) return { kind: 'link', path, target: content.link }
    const bytes = Buffer.from(content)
    blobs.set(hashOf(bytes), bytes)
    return {
      kind: 'file',
      path,
      hash: hashOf(bytes),
      bytes: bytes.length,
      isExecutable: path.endsWith('.sh'),
    }
  })
  return revisionDisk(
    name,
    await buildManifest(entries),
    async ({ hash }) => blobs.get(hash) as Buffer,
    async function* (files) {
      for (const { hash, bytes } of files) yield { hash, bytes, content: [blobs.get(hash)] }
    },
  )
}
