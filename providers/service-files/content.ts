import { LIMITS } from '../../discovery/catalog/limits.ts'
import { doesNotFit, instanceBytes } from '../../discovery/catalog/local-record.ts'
import type { InstanceSource } from '../../discovery/catalog/types.ts'
import { catalogCheck } from '../../discovery/health/check-state.ts'
import type { Registration } from '../../discovery/health/registration.ts'
import { isHcl, readDefinitions, refuseHcl } from './documents.ts'
import { type FoundServiceFile, listFolder, readText } from './folder.ts'
import { type FileContent, planFiles } from './plan.ts'

/** Makes a registration with that source from a definition. Throws an error with a sentence for the author of the file. */
export type ParseDefinition = (
  definition: Readonly<Record<string, unknown>>,
  source: InstanceSource,
) => Registration

/** Reads the registrations of a file, or the reason why they cannot be read. */
export async function readContent(
  { path, name }: Pick<FoundServiceFile, 'path' | 'name'>,
  parse: ParseDefinition,
): Promise<FileContent> {
  const source: InstanceSource = { kind: 'file', id: path, name }
  try {
    refuseHcl(name)
    const definitions = readDefinitions(await readText(path))
    const registrations = definitions.map((definition) => parse(definition, source))
    return { path, name, registrations, problem: null }
  } catch (error) {
    return { path, name, registrations: null, problem: (error as Error).message }
  }
}

/** What a node without other services would make of the files of a folder. */
export interface CheckedFolder {
  readonly files: number
  /** One line each, which begins with the path of the bad file. */
  readonly problems: readonly string[]
  /** The same for `*.hcl` files. They are no mistake, since a Consul agent may share the folder. */
  readonly unread: readonly string[]
}

/** Checks the files of a folder by the rules of `ServiceFiles`, but registers nothing. Never rejects. */
export async function checkFolder(directory: string, parse: ParseDefinition): Promise<CheckedFolder> {
  try {
    const { files, tooMany } = await listFolder(directory)
    const contents: FileContent[] = []
    for (const file of files) contents.push(await readContent(file, parse))
    const { problems, put } = planFiles({ services: new Map(), checks: new Map() }, contents)
    const lines: string[] = []
    const unread: string[] = []
    for (const [path, problem] of [...problems, ...refusedByRecord(put)])
      (isHcl(path) ? unread : lines).push(`${path}: ${problem}`)
    if (tooMany > 0) lines.push(`${directory}: ${tooManyFiles(tooMany)}`)
    return { files: files.length - unread.length, problems: lines, unread }
  } catch (error) {
    return { files: 0, problems: [`${directory}: ${unreadableFolder(error)}`], unread: [] }
  }
}

/** The files that the record of a node would refuse, such as those for which it has no more room, with the reason. */
function refusedByRecord(files: ReadonlyMap<string, readonly Registration[]>): Map<string, string> {
  const refused = new Map<string, string>()
  let used = 0
  for (const [path, registrations] of files) {
    try {
      for (const { service, checks } of registrations) {
        const initial = checks.map((check) =>
          catalogCheck(check, { status: check.initialStatus, output: '' }),
        )
        const total = used + instanceBytes(service, initial)
        if (total > LIMITS.recordBytes) throw doesNotFit(`service ${service.id}`, total)
        used = total
      }
    } catch (error) {
      refused.set(path, (error as Error).message)
    }
  }
  return refused
}

/** A sentence on why a folder cannot be read. */
export function unreadableFolder(error: unknown): string {
  const { code, message } = error as NodeJS.ErrnoException
  return `the folder of service files cannot be read: ${code ?? message}`
}

/** A sentence on a folder with more files than the agent reads. */
export function tooManyFiles(count: number): string {
  return `${count} service files are not read: there are too many`
}
