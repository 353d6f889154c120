import { readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { Host } from '../real/hosts/host.ts'
import { until } from '../until.ts'
import { asAdmin, quoted } from './lab.ts'

/** A section of the docs that the lab types. */
export interface Guide {
  /** Below docs/. */
  readonly page: string
  readonly section: string
  /** The words with which a paragraph says where its commands are typed. The first that match count. */
  readonly places: readonly (readonly [words: RegExp, hosts: readonly string[]])[]
}

export const QUICK_START: Guide = {
  page: 'guides/website.md',
  section: 'Quick start',
  places: [
    [/on each\s+host/i, ['n1', 'n2', 'n3']],
    [/on n2\s+and\s+n3/i, ['n2', 'n3']],
    [/on\s+n1/i, ['n1']],
    [/on any\s+host/i, ['n3']],
  ],
}
const DOCS = join(import.meta.dirname, '../../docs')
export const JOIN = /sudo constellation join .*/

/** One thing that the reader of a guide does. */
export type Step =
  | { readonly hosts: readonly string[]; readonly command: string }
  | { readonly file: string; readonly text: string }

/**
 * The steps of a guide. A line of a code block that begins with `$ ` is a command, and the paragraph
 * before the block says on which hosts. A YAML block is a file, which its first line names in a comment.
 * @throws Error if the section is missing, or does not say where to type a command or what to call a file
 */
export function stepsOf(guide: Guide, page = readFileSync(join(DOCS, guide.page), 'utf8')): Step[] {
  const section = page.split(/^## /m).find((each) => each.startsWith(`${guide.section}\n`))
  if (section === undefined) throw new Error(`the guide has no section "${guide.section}"`)
  return [...section.matchAll(/(.*?)^```(\w*)\n(.*?)^```$/gms)].flatMap(
    ([, before = '', language, text = '']): Step[] => {
      if (language === 'yaml') {
        const file = /^# (\S+)\n/.exec(text)?.[1]
        if (file === undefined) throw new Error(`the first line must name this file of the guide:\n${text}`)
        return [{ file, text }]
      }
      const paragraph = before.trim().split('\n\n').at(-1) ?? ''
      const hosts = guide.places.find(([words]) => words.test(paragraph))?.[1]
      return [...text.matchAll(/^\$ (.*)$/gm)].map(([, command = '']) => {
        if (hosts === undefined) throw new Error(`the guide does not say on which host to type ${command}`)
        return { hosts, command }
      })
    },
  )
}

/**
 * Does the steps as the user `admin`, on one host after the other, with the package in the home folder. For the guide's
 * `join` it takes the line that `init` has printed, which may differ only in its token.
 * Answers that line, which a later call takes as `invitation`.
 * @throws Error with the output of the command that failed
 */
export async function typeSteps(
  hosts: readonly Host[],
  steps: readonly Step[],
  invitation = '',
): Promise<string> {
  await Promise.all(hosts.map((host) => host.must('ln -sf /mnt/constellation_*.deb /home/admin/')))
  let printed = invitation
  for (const step of steps) {
    if ('file' in step) {
      for (const host of hosts)
        await asAdmin(host, `mkdir -p ${dirname(step.file)}; printf %s ${quoted(step.text)} >${step.file}`)
      continue
    }
    const command = JOIN.test(step.command) ? sameButToken(step.command, printed) : step.command
    for (const host of hosts.filter(({ name }) => step.hosts.includes(name))) {
      // A reader also tries again if the site is not there in its first moment.
      const out = /^(curl|sudo constellation status)/.test(command)
        ? await until(() => asAdmin(host, command), { why: `${command} succeeds on ${host.name}` })
        : await asAdmin(host, command)
      if (command.includes('constellation init')) printed = JOIN.exec(out)?.[0] ?? ''
    }
  }
  return printed
}

/** Returns the printed `join` line. @throws Error unless it equals the documented one but for the token */
export function sameButToken(documented: string, printed: string): string {
  const form = (line: string) => line.replace(/ join \S+/, ' join TOKEN')
  if (form(documented) === form(printed)) return printed
  throw new Error(`the guide has "${form(documented)}", but the first host printed "${form(printed)}"`)
}
