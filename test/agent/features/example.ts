import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { codeBlocks, page, section } from '../../docs/pages.ts'

/** Writes the feature of CONTRIBUTING.md below a folder. `edit` may change the text of each file. */
export function writeExample(root: string, edit = (code: string, _path: string) => code): void {
  for (const { code } of codeBlocks(section(page('CONTRIBUTING.md'), '## Add a feature'))) {
    const [, path = ''] = /^\/\/ (\S+)/.exec(code) ?? []
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), edit(code, path))
  }
}
