import { ComposeError } from '../../compose/errors.ts'
import type { Tree } from '../../compose/tree.ts'
import { fieldOf, itemsOf, scalarText } from '../../compose/values.ts'
import { hasEncryptedValue } from '../../sops/detect.ts'
import type { BundleFiles } from '../model/packing.ts'
import { textOf } from '../spec/analyse.ts'
import { loadWithPlaceholders } from '../spec/encrypted/placeholders.ts'
import { type LoadedProject, pathFrom } from '../spec/load.ts'
import { Shipped } from '../spec/shipped.ts'
import type { EnvFormat } from './hidden-values.ts'

/** What a file is to Compose. The text of a file from SOPS is never shown, and neither is that of `other`, which may be a key. */
export type FileKind = 'compose' | EnvFormat | 'sops' | 'other'

/** The files of a project as Compose reads them. */
export interface ReadFiles {
  /** The parsed Compose project; null if its Compose files cannot be parsed. */
  readonly loaded: LoadedProject | null
  /** Whether each file is a Compose file, an env file or something else, by its path in the bundle. */
  readonly kinds: ReadonlyMap<string, FileKind>
}

/** Parses the files of a project, and tells which of them are Compose files and which are env files. */
export async function readFiles(bundle: BundleFiles, project: string): Promise<ReadFiles> {
  const shipped = new Shipped(bundle)
  const composeFiles = bundle.composeFiles.map((file) => shipped.pathTo(file))
  const read = new Set<string>()
  const readText = (path: string): string | null => {
    read.add(path)
    return textOf(path, shipped.bytes(path))
  }
  const env = { ...bundle.variables, COMPOSE_PROJECT_NAME: project }
  const loaded = await loadWithPlaceholders(composeFiles, readText, env).catch((error: unknown) => {
    if (error instanceof ComposeError) return null
    throw error
  })
  const ofCompose = new Set([
    ...composeFiles,
    ...(loaded?.project.merged ?? []),
    ...filesIn(loaded?.project.root),
  ])
  const formats = envFormats(loaded)
  const kindOf = (path: string): FileKind => {
    if (ofCompose.has(path)) return formats.get(path) ?? 'compose'
    // After an error it is unknown why a file was read, so only its name can tell.
    const isEnv = loaded === null ? path.endsWith('.env') : read.has(path)
    return formats.get(path) ?? (isEnv ? 'dotenv' : 'other')
  }
  const kinds = bundle.files.map(({ path, base64, salt }) => {
    const isOfSops = salt !== undefined || hasEncryptedValue(Buffer.from(base64, 'base64'))
    return [path, isOfSops ? 'sops' : kindOf(shipped.pathTo(path))] as const
  })
  return { loaded, kinds: new Map(kinds) }
}

/** Tells whether the values of a file are hidden. */
export function isEnv(kind: FileKind | undefined): kind is EnvFormat {
  return kind === 'dotenv' || kind === 'raw'
}

/** Lists the files in which the values of a merged project are written. That includes those of `extends`. */
function* filesIn(tree: Tree | null | undefined): Iterable<string> {
  if (!tree) return
  yield tree.where.replace(/:\d+$/, '')
  if (tree.kind === 'scalar') return
  for (const inner of tree.kind === 'list' ? tree.items : tree.entries.values()) yield* filesIn(inner)
}

function envFormats(loaded: LoadedProject | null): ReadonlyMap<string, EnvFormat> {
  const formats = new Map<string, EnvFormat>()
  for (const service of loaded?.project.services.values() ?? [])
    for (const item of itemsOf(fieldOf(service, 'env_file'))) {
      const path = pathFrom(item, scalarText(fieldOf(item, 'path') ?? item))
      formats.set(path, scalarText(fieldOf(item, 'format')) === 'raw' ? 'raw' : 'dotenv')
    }
  return formats
}
