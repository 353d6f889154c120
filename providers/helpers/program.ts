import { realpathSync, statSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { isSea } from 'node:sea'

/** The files of the agent's own program, and the command that runs it in a helper. */
export interface HelperProgram {
  readonly command: readonly string[]
  /** The executable, and the folder of the sources if it is plain Node. */
  readonly paths: readonly string[]
  /** The shared libraries and their loader, under the names by which they were found. */
  readonly libraries: readonly string[]
  /** Identifies the executable, so it changes with each upgrade. */
  readonly revision: string
}

/**
 * Returns what a helper must mount and run to execute the agent's own program. The parameters matter only for an agent that runs
 * from source, because the executable contains the programs of all helpers.
 * @param sources the root of the repository; by default the folder above `agent/main.ts`, with which Node was started
 * @param folder the folder with the helper's `main.ts`
 * @param imported the other files and folders that the helper imports, besides `runtime`
 */
export function ownProgram(
  sources: string | undefined,
  folder: string,
  ...imported: string[]
): HelperProgram {
  const { execPath, report } = process
  // The report would otherwise look up the DNS name of each peer of an open socket.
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

/** Returns the variable with which the loader finds these libraries. The empty image has no `ld.so.cache`. */
export function libraryPath(libraries: readonly string[]): string {
  return `LD_LIBRARY_PATH=${[...new Set(libraries.map(dirname))].join(':')}`
}
