/* The deploys of docs/guides/website.md as a reader types them. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { asAdmin } from '../lab.ts'
import { QUICK_START, stepsOf, typeSteps } from '../quick-start.ts'
import type { Scene } from '../scenes.ts'
import type { ProjectSite } from './site.ts'

export const COMMANDS: readonly Scene<ProjectSite>[] = [
  {
    what: 'the guide works, and its commands print what it shows',
    async play(site) {
      const page = readFileSync(join(import.meta.dirname, '../../../docs', QUICK_START.page), 'utf8')
      for (const step of stepsOf({ ...QUICK_START, section: 'Deploy the site' }, page)) {
        const shown = 'command' in step ? outputIn(page, step.command) : []
        const host = site.lab.hosts.find(({ name }) => 'hosts' in step && step.hosts.includes(name))
        if ('file' in step || host === undefined || shown.length === 0) {
          await typeSteps(site.lab.hosts, [step])
          continue
        }
        const out = await asAdmin(host, step.command)
        site.options.tell(`$ ${step.command}\n${out}`)
        const printed = out.split('\n').map(form)
        const lacking = shown.find((line) => !printed.includes(form(line)))
        if (lacking !== undefined) throw new Error(`the guide shows "${lacking}", but got:\n${out}`)
      }
      await site.command('projects remove shop')
    },
  },
]

/** The lines that the guide shows below a command. */
function outputIn(page: string, command: string): readonly string[] {
  const [, after = ''] = page.split(`\n$ ${command}\n`)
  const [shown = ''] = after.split(/^(?:\$ |```)/m)
  return shown.split('\n').filter((line) => line !== '' && line !== '…')
}

/** A line without what differs between two runs: times, and the chosen hosts. */
function form(line: string): string {
  return line.replace(/[\d.]+ (s|min)\b/, 'TIME').replace(/\bn\d\b/g, 'HOST')
}
