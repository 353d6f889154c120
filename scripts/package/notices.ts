import { globSync } from 'node:fs'
import { join } from 'node:path'
import { build } from 'esbuild'
import { buildPage } from '../../agent/ui/bundle.ts'
import { bundleOptions } from '../build.ts'
import { ROOT, source } from './files.ts'

/** Licence files of a package. Below `deps` are those of the C++ libraries in classic-level. */
const LICENCES = '{.,deps/*/*}/{LICEN[CS]E,Licen[cs]e,licen[cs]e,NOTICE,COPYING}*'

/** Name, version and licence text of each library in the program. Most of these licences ask that copies carry them. */
export async function libraryNotices(): Promise<string> {
  const options = bundleOptions(join(ROOT, 'agent/main.ts'), [])
  const { metafile } = await build({ ...options, absWorkingDir: ROOT, write: false, metafile: true })
  const folders = [...Object.keys(metafile.inputs), ...(await buildPage()).libraries].flatMap(
    (file) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(file) ?? [],
  )
  return [...new Set([...new Set(folders)].map(noticeOf))].sort().join('\n')
}

function noticeOf(folder: string): string {
  const { name, version, license } = JSON.parse(source(join(folder, 'package.json')))
  const texts = globSync(LICENCES, { cwd: join(ROOT, folder) })
    .sort()
    .map((file) => source(join(folder, file)))
  if (texts.length === 0) texts.push(...licenceInReadme(folder))
  return [`== ${name} ${version} (${license})\n`, ...texts].join('\n')
}

/** A few packages have their licence only as the last section of their README. */
function licenceInReadme(folder: string): readonly string[] {
  return globSync('README.md', { cwd: join(ROOT, folder) }).flatMap(
    (file) => /^#+ licen[cs]e\s+(.*Copyright.*)/ims.exec(source(join(folder, file)))?.[1] ?? [],
  )
}
