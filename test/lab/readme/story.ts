import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Step } from '../quick-start.ts'

const README_FILE = join(import.meta.dirname, '../../../README.md')
const HEADINGS = { one: /one server/i, two: /second/i, three: /third/i }

/**
 * Returns what the README tells a reader to do to have so many hosts. Each line of an `sh` block is a command, for n1 unless its
 * comment names hosts. A YAML block is a file, which its first line names.
 * @throws Error if the README has no such section
 */
export function storyOf(hosts: keyof typeof HEADINGS): Step[] {
  const sections = readFileSync(README_FILE, 'utf8').split(/^##+ /m)
  const section = sections.find((each) => HEADINGS[hosts].test(each.slice(0, each.indexOf('\n'))))
  if (section === undefined) throw new Error(`the README has no heading that matches ${HEADINGS[hosts]}`)
  return [...section.matchAll(/^```(sh|yaml)\n(.*?)^```$/gms)].flatMap(([, language, text = '']): Step[] => {
    const lines = text.trim().split('\n')
    return language === 'sh' ? lines.map(commandOf) : [{ file: lines[0]?.replace('# ', '') ?? '', text }]
  })
}

function commandOf(line: string): Step {
  const [command = '', comment = ''] = line.split(/ +# /)
  return { command, hosts: /^on n\d( and n\d)?/.exec(comment)?.[0].match(/n\d/g) ?? ['n1'] }
}
