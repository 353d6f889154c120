import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import type { Options, Part } from './options.ts'
import { busyText, type Machine, type OtherWork } from './quiet/machine.ts'
import { withSection } from './report/page.ts'

const PACKAGES = {
  etcd: 'etcd-server',
  consul: 'consul',
  serf: 'serf',
  wrk: 'wrk',
  h2load: 'nghttp2-client',
  ssh: 'openssh-server',
  haproxy: 'haproxy',
  strace: 'strace',
}
/** How to ask those for their version that do not know `--version`. */
const VERSION_FLAGS: Readonly<Record<string, string>> = { ssh: '-V', haproxy: '-v' }

/** The version that a program tells. @throws Error with `advice` if it cannot be run */
export function versionOf(program: string, advice: string): string {
  const { error, stdout, stderr } = spawnSync(program, [VERSION_FLAGS[program] ?? '--version'], {
    encoding: 'utf8',
  })
  if (error !== undefined) throw new Error(`cannot run ${program}: ${advice}`)
  return /\d+\.\d+([.p]\d+)?/.exec(stdout + stderr)?.[0] ?? 'of unknown version'
}

async function section(name: string, part: Part, options: Options, machine: Machine): Promise<string> {
  const versions = [
    `constellation ${versionOf(options.executable, 'check --executable')}`,
    ...part.needs.map(
      (need) =>
        `${need} ${versionOf(need, `install ${need === 'consul' ? 'conda-forge' : 'Debian'}'s package ${PACKAGES[need]}`)}`,
    ),
  ]
  const flags = part.uses.map((key) => ` --${key.replace(/[A-Z]/g, '-$&').toLowerCase()} ${options[key]}`)
  const accept = (work: OtherWork): string => {
    if (work.isQuiet || options.page === false) return work.text
    throw new Error(`${busyText(work)}, or give --no-page for rough figures`)
  }
  if (options.page !== false) accept(await machine.awaitQuiet())
  const otherWork = machine.watch()
  const from = performance.now()
  const blocks = await part.run(options)
  const took = Math.round((performance.now() - from) / 1000)
  const how = `\`npm run bench -- ${name}${flags.join('')}\` took ${took} s.\n${versions.join(', ')}; ${accept(otherWork())}.`
  return [how, ...blocks].join('\n\n')
}

/**
 * Runs the chosen parts, and writes the section of each as soon as it ends. A part that fails keeps its old section and does not
 * stop the others. A part also fails if the machine is busy before or during it. Answers the names of those that failed.
 */
export async function runSuite(
  parts: Readonly<Record<string, Part>>,
  chosen: readonly string[],
  options: Options,
  print: (text: string) => void,
  machine: Machine,
): Promise<readonly string[]> {
  const failed: string[] = []
  for (const [name, part] of Object.entries(parts)) {
    if (chosen.length > 0 && !chosen.includes(name)) continue
    print(`## ${name}`)
    try {
      const text = await section(name, part, options, machine)
      print(text)
      if (options.page === false) continue
      const old = existsSync(options.page) ? readFileSync(options.page, 'utf8') : ''
      writeFileSync(options.page, withSection(old, Object.keys(parts), name, text))
    } catch (error) {
      failed.push(name)
      print(`${name} failed: ${error instanceof Error ? error.message : String(error)}`)
    }
  }
  return failed
}
