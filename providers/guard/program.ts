import { realpathSync, statSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { isSea } from 'node:sea'

/** The running program, as far as a container needs it to run the guard. */
export interface GuardProgram {
  readonly command: readonly string[]
  /** The executable, and the folder of the sources if it is plain Node. */
  readonly paths: readonly string[]
  /** The shared libraries and their loader, under the names by which they were found. */
  readonly libraries: readonly string[]
  /** Changes with an upgrade. */
  readonly revision: string
}

/**
 * @param sources the root of the repository; by default above `agent/main.ts`, with which Node was started
 * @param folder the sources that the container runs, with their `main.ts`
 * @param imported the other folders that those sources import, besides `runtime`
 */
export function ownProgram(
  sources?: string,
  folder = 'providers/guard',
  ...imported: string[]
): GuardProgram {
  const { execPath, report } = process
  // Otherwise the report looks up the name of each peer.
  Object.assign(report, { excludeNetwork: true })
  const { sharedObjects } = report.getReport() as { sharedObjects: string[] }
  const libraries = sharedObjects.filter((path) => /^\/.*\.so(\.[\d.]+)?$/.test(path)).sort()
  const { size, ctimeMs } = statSync(execPath)
  const revision = `${size} ${ctimeMs}`
  if (isSea()) return { command: [execPath], paths: [execPath], libraries, revision }
  const root = sources ?? resolve(dirname(realpathSync(process.argv[1] ?? '.')), '..')
  const command = [execPath, join(root, folder, 'main.ts')]
  const paths = [
    execPath,
    ...['package.json', 'runtime', folder, ...imported].map((path) => join(root, path)),
  ]
  return { command, paths, libraries, revision }
}
