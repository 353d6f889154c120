import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { Test } from 'tap'
import { kitFindings, kitHints } from '../../../../../agent/features/projects/kit/findings.ts'
import { declaredSite } from '../backups/declared-site.ts'

export const S3 = 's3:https://s3.example.com/backups'

/** A cluster whose commands work in one folder. `repositories` are those of a lost cluster. */
export async function kitSite(t: Test, repositories?: Parameters<typeof declaredSite>[1]) {
  const site = await declaredSite(t, repositories)
  mkdirSync(t.testdirName, { recursive: true })
  const home = mkdtempSync(join(t.testdirName, 'home-'))
  const at = (path: string): string => join(home, path)
  return {
    ...{ ...site, at },
    /** Runs a command, in which `~/` is the folder. */
    type: (line: string) => site.cli(line.split(' ').map((word) => word.replace(/^~/, home))),
    files(files: Readonly<Record<string, string>>): void {
      for (const [path, text] of Object.entries(files)) {
        mkdirSync(dirname(at(path)), { recursive: true })
        writeFileSync(at(path), text)
      }
    },
    found: async () => (await kitFindings(site.context)).map(({ code, seen }) => `${code}: ${seen}`),
    hints: async () => (await kitHints(site.context)).map(({ message }) => message),
  }
}
