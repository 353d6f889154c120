/* The mounts that a standby excludes. Each host must show the project exactly the files that it has written on that host. */

import { mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { folderOf } from './compose.ts'
import type { Project } from './model.ts'
import { containersOn, onHost } from './observe.ts'
import { violation } from './oracle.ts'
import type { Play } from './play.ts'

/** The names of the files, by `PROJECT HOST SOURCE`. */
const WRITTEN = new WeakMap<Play, Map<string, string[]>>()

/** Adds an absolute path and a relative folder that have a file each, and a new volume. */
export function addLibraries(play: Play, project: Project, id: string): void {
  const [path, folder] = [`/srv/${project.name}-${id}`, `./${id}`]
  play.edit(project, { libraries: [path, folder, id] })
  for (const source of [path, folder]) {
    const dir = onHost(play.cluster.host(project.desk), source === path ? path : `${folderOf(project)}/${id}`)
    mkdirSync(dir, { recursive: true })
    writeNext(filesOf(play, project, project.desk, source), dir, project.desk)
  }
}

/** Compares what each running `db` sees in its libraries with the model, and writes one more file into each. */
export async function checkLibraries(play: Play): Promise<void> {
  for (const project of play.projects.filter(({ deployed }) => deployed?.libraries)) {
    const running = await Promise.all(play.cluster.living.map((host) => containersOn(host, [project.name])))
    for (const { host, root } of running.flat().filter(({ service }) => service === 'db'))
      for (const [at, source] of (project.deployed?.libraries ?? []).entries()) {
        const [dir, files] = [`${root}/library/${at}`, filesOf(play, project, host, source)]
        const [seen, expected] = [readdirSync(dir), files].map((names) => names.toSorted().join(' '))
        play.log(`the library ${source} on ${host} has: ${seen}`)
        if (seen !== expected)
          play.report(
            violation('1', 'library', `${source} on ${host} has "${seen}" instead of "${expected}"`),
          )
        writeNext(files, dir, host)
      }
  }
}

function filesOf(play: Play, { name }: Project, host: string, source: string): string[] {
  return WRITTEN.getOrInsert(play, new Map()).getOrInsert(`${name} ${host} ${source}`, [])
}

function writeNext(files: string[], dir: string, host: string): void {
  const name = `${host}-${files.length}`
  writeFileSync(`${dir}/${name}`, name, { flush: true })
  files.push(name)
}
