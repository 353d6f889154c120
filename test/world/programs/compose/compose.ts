import { existsSync, readFileSync } from 'node:fs'
import { posix } from 'node:path'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { isObject } from '../../../../runtime/json.ts'
import { byKey } from '../../../../runtime/text.ts'
import type { Host } from '../../kernel/host.ts'
import type { Process } from '../../kernel/process.ts'
import { ComposeFailure, refuse } from './failure.ts'
import { loadProject } from './project.ts'
import { Up } from './up.ts'

const VERSION = '5.5.1'
/** What the real program needs before it does anything. */
const START_MS = 100
/** By command, whether it starts the containers. */
const UP: Readonly<Record<string, boolean>> = {
  'up --no-start --no-recreate --no-build': false,
  'up -d': true,
}

/** Installs `docker-compose`, with the commands that the product runs, and `up -d` and `down` for a user who runs it by hand. */
export function installCompose(host: Host): void {
  host.install('/usr/bin/docker-compose', async (args, process) => {
    await sleep(START_MS)
    try {
      process.stdout.write(await compose([...args], process))
      return 0
    } catch (error) {
      if (!(error instanceof ComposeFailure)) throw error
      process.stderr.write(`${error.message}\n`)
      return 1
    }
  })
}

/** Returns what it prints. */
async function compose(words: string[], { env, stdin, files: { cwd } }: Process): Promise<string> {
  const files: string[] = []
  const envFiles: string[] = []
  let name: string | undefined
  while (words[0]?.startsWith('-')) {
    const [flag, value = ''] = words.splice(0, 2)
    if (flag === '--file') files.push(value === '-' ? value : posix.resolve(cwd, value))
    else if (flag === '--env-file') envFiles.push(posix.resolve(cwd, value))
    else if (flag === '-p') name = value
    else if (flag !== '--ansi') refuse(`the flag ${flag}`)
  }
  const command = words.join(' ')
  if (command === 'version --short') return `${VERSION}\n`
  if (files.length === 0) files.push(posix.join(cwd, 'compose.yaml'))
  const [first = '-'] = files
  const folder = first === '-' ? cwd : posix.dirname(first)
  if (first !== '-' && !existsSync(first))
    throw new ComposeFailure('no configuration file provided: not found')
  const texts = await Promise.all(
    files.map((file) => (file === '-' ? text(stdin) : readFileSync(file, 'utf8'))),
  )
  const project = loadProject(name, texts, folder, env, envFiles)
  if (command === 'config --format json')
    return `${JSON.stringify(project, sorted).replaceAll('$', () => '$$')}\n`
  const starts = command !== 'down' && (UP[command] ?? refuse(`the command ${command}`))
  const socket = env.DOCKER_HOST?.replace('unix://', '') ?? '/var/run/docker.sock'
  const up = new Up(project, { socket, folder, files, envFiles, starts })
  await (command === 'down' ? up.takeDown() : up.run())
  return ''
}

/** A replacer or reviver of JSON that sorts the keys of each object. */
export function sorted(_key: string, value: unknown): unknown {
  return isObject(value) ? Object.fromEntries(Object.entries(value).sort(byKey)) : value
}
