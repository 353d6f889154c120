import { stripVTControlCharacters } from 'node:util'
import { asAdmin, FLOATING_ADDRESS, quoted } from '../lab.ts'
import type { ProjectSite } from '../projects/site.ts'
import { JOIN, type Step, sameButToken } from '../quick-start.ts'

const COMMAND_MS_MAX = 400_000

/**
 * Types a command as `admin` on a pseudo-terminal, and returns what the screen shows. It answers one question, with yes or with the name that it asks for.
 * @throws Error with the output if the command fails
 */
export async function type(site: ProjectSite, command: string, host = 'n1'): Promise<string> {
  const replies = `until [ -e .code ] || grep -qsiE '\\[y/n\\]|^Type ".*" to go' .screen; do sleep 0.3; done
    [ -e .code ] || grep -oP '^Type "\\K[^"]+' .screen || echo y; until [ -e .code ]; do sleep 0.3; done`
  const session = quoted(`stty cols 100 rows 50; ${command}; echo $? >.code`)
  const script = `rm -f .code .screen; (${replies}) | SHELL=/bin/sh script -qfc ${session} .screen`
  const raw = await asAdmin(site.lab.host(host), script, COMMAND_MS_MAX)
  const shown = stripVTControlCharacters(raw)
    .replace(/\r+\n/g, '\n')
    .replace(/^[^\n]*\r/gm, '')
  site.options.tell(`${host}$ ${command}\n${shown}`.replace(/cstjoin1_\w+/g, 'TOKEN'))
  const code = await asAdmin(site.lab.host(host), 'cat .code')
  if (code !== '0') throw new Error(`${command} ended with ${code}:\n${shown}`)
  return shown
}

/** Does the steps, with the token that `invite` prints and an address of the lab's network. Returns the output of each command. */
export async function follow(site: ProjectSite, steps: readonly Step[]): Promise<string[]> {
  const outputs: string[] = []
  for (const step of steps) {
    if ('file' in step) {
      await site.write('.', { [step.file]: step.text })
      continue
    }
    const command = JOIN.test(step.command)
      ? sameButToken(step.command, /sudo constellation join cstjoin.*/.exec(outputs.join('\n'))?.[0] ?? '')
      : step.command.replace(/--address \S+/, `--address ${FLOATING_ADDRESS}`)
    for (const host of step.hosts) outputs.push(await type(site, command, host))
  }
  return outputs
}
