// Sources of files beside rsync, and the cost of one large file. `npm run bench:files -- --help` lists the options.
import { constants } from 'node:os'
import { resolve } from 'node:path'
import { Argument, Command } from 'commander'
import { executable } from '../../test/real/executable.ts'
import { measureChanges } from './files/changes.ts'
import { measureLarge } from './files/large.ts'
import { Scene } from './files/scene.ts'
import { startSshd } from './files/ways.ts'
import { count, counts } from './options.ts'
import { versionOf } from './suite.ts'

// The cluster removes its processes and folder at an exit, which a signal alone would skip.
for (const signal of ['SIGINT', 'SIGTERM'] as const)
  process.on(signal, () => process.exit(128 + constants.signals[signal]))

const command = new Command('npm run bench:files --')
  .description(
    'Measures how files reach `files sync` on another of three agents, beside rsync. Exit code 1 if a goal is missed. It needs Linux, rsync, git, sshd and ss, and room in TMPDIR for twelve times the large file.',
  )
  .addArgument(new Argument('[parts...]', 'default both').choices(['changes', 'large']))
  .option('--files <a,b>', 'changes: files in the folder', counts, [5000, 50_000])
  .option('--rounds <n>', 'changes: turns of each way for one figure', count, 9)
  .option('--megabytes <n>', 'large: size of the file', count, 2000)
  .option('--executable <file>', 'the program (default: dist/constellation, built if it is old)', (file) =>
    resolve(file),
  )
  .parse()
const options = command.opts<{ files: number[]; rounds: number; megabytes: number; executable?: string }>()
const program = options.executable ?? (await executable())
const isChosen = (part: string): boolean => command.args.length === 0 || command.args.includes(part)

/** Each measurement gets agents of its own, so that none finds memory or files of another. */
async function measure(work: (scene: Scene) => Promise<{ text: string; isMet: boolean }>): Promise<void> {
  await using scene = new Scene(program)
  await scene.start()
  const { text, isMet } = await work(scene)
  process.stdout.write(`${text}\n\n`)
  if (!isMet) process.exitCode = 1
}

const peers = isChosen('changes')
  ? ['rsync', 'ssh', 'git'].map((peer) => `${peer} ${versionOf(peer, 'install it')}`)
  : []
const versions = [`constellation ${versionOf(program, 'check --executable')}`, ...peers].join(', ')
process.stdout.write(`${versions}.\n\n`)
for (const files of isChosen('changes') ? options.files : [])
  await measure(async (scene) =>
    measureChanges(scene, { files, rounds: options.rounds, ssh: await startSshd(scene) }),
  )
if (isChosen('large')) await measure((scene) => measureLarge(scene, options.megabytes))
