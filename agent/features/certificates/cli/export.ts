import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { chmod, readFile, realpath, stat } from 'node:fs/promises'
import { resolve } from 'node:path'
import { type Ownership, replaceFile } from '../../../../runtime/atomic-file.ts'
import { moveIntoPlace, staleMountWarning } from '../../../../runtime/bound-file.ts'
import { decodeText } from '../../../../runtime/encoding.ts'
import { messageOf } from '../../../../runtime/errors.ts'
import type { ClientOptions } from '../../../cli/client-command.ts'
import { CliError } from '../../../cli/errors.ts'
import type { CliIo } from '../../../cli/io.ts'
import { connectPrivately } from '../../../cli/private-line.ts'
import { Installation } from '../../../cluster/joining/host/installation.ts'
import type { ExportAnswer } from '../manage/routes.ts'
import { SECRET_HEADER, secretFileOf } from '../secret-file.ts'
import { when } from './list.ts'

export interface ExportOptions extends ClientOptions {
  readonly certFile?: string
  readonly keyFile?: string
  readonly secretFile?: string
  readonly config?: string
}

/** A file to write. */
interface Target {
  readonly path: string
  readonly text: string
  readonly ownership: Ownership
  readonly isChanged: boolean
}

/** `certificates export`. @param command runs if a file has changed */
export async function runExport(
  io: CliIo,
  name: string,
  command: readonly string[],
  options: ExportOptions,
): Promise<void> {
  const { certFile, keyFile } = options
  const isToFiles = certFile !== undefined || keyFile !== undefined
  if (!isToFiles && command.length > 0)
    throw new CliError(
      'CLI_USAGE',
      'export takes one name, and a command only with --cert-file or --key-file',
    )
  if (!isToFiles && io.isTerminal)
    throw new CliError(
      'CLI_USAGE',
      'a private key is not shown on a terminal; give --cert-file and --key-file, or send it to a program (| …)',
    )
  const api = await connectPrivately(options, io, 'private keys')
  const headers = { [SECRET_HEADER]: await secretOf(options, io) }
  const answer = (await api.expectJson('/api/v1/certificates/export', {
    query: { name },
    headers,
  })) as ExportAnswer
  const { id, notAfter, chain, key } = answer
  if (!answer.isCurrent)
    io.note("warning: no leader answers, so this is the agent's copy, which may be out of date")
  if (Date.parse(notAfter) < Date.now()) io.note(`warning: ${id} has expired: ${when(notAfter, Date.now())}`)
  if (!isToFiles) return options.json === true ? io.writeJson(answer) : io.write(chain + key)

  const isCombined =
    certFile !== undefined &&
    keyFile !== undefined &&
    (await realPathOf(certFile)) === (await realPathOf(keyFile))
  const targets: Target[] = []
  try {
    if (certFile !== undefined && !isCombined) targets.push(await targetOf(certFile, chain, 0o644))
    if (keyFile !== undefined) targets.push(await targetOf(keyFile, isCombined ? chain + key : key, 0o600))
    await replaceAll(targets.filter(({ isChanged }) => isChanged))
  } catch (error) {
    throw new CliError(
      'CLI_FAILED',
      `cannot write the files: ${messageOf(error).replace(/\.\d+-[0-9a-f]{12}\.tmp/, '')}`,
    )
  }
  const files = targets.map(({ path, isChanged }) => ({ path, isChanged }))
  if (options.json === true) io.writeJson({ id, notAfter, files })
  else io.print(files.map(({ path, isChanged }) => `${isChanged ? 'wrote    ' : 'unchanged'} ${path}`))
  if (files.some(({ isChanged }) => isChanged)) await run(command, io)
  for (const { path } of files) {
    const stale = await staleMountWarning(path)
    if (stale !== null) io.note(`warning: ${stale}`)
  }
}

/** This host's configuration names the file. The agent is not asked, or whoever took its port could have root read any file. */
async function secretOf(options: ExportOptions, io: CliIo): Promise<string> {
  const path = options.secretFile ?? secretFileOf(new Installation(options, io).config)
  const secret = await readFile(path)
    .then((bytes) => decodeText(bytes).trim())
    .catch(({ code }: NodeJS.ErrnoException) => {
      const advice =
        code === 'EACCES' ? 'use sudo' : "give the agent's certificates.secret_file with --secret-file"
      throw new CliError(
        'CLI_FAILED',
        `private keys need the secret in ${path}, which cannot be read (${code}); ${advice}`,
      )
    })
  if (/^[!-~]{1,512}$/.test(secret)) return secret
  throw new CliError(
    'CLI_FAILED',
    `${path} holds no secret; give the agent's certificates.secret_file with --secret-file`,
  )
}

function realPathOf(path: string): Promise<string> {
  return realpath(path).catch(() => resolve(path))
}

/** A file that exists keeps its owner, group and mode, so that the proxy can still read it. But no key stays open to all. */
async function targetOf(path: string, text: string, newMode: number): Promise<Target> {
  const stats = await stat(path).catch(() => null)
  if (stats?.isFile() === false) throw new Error(`${path} is not a regular file`)
  const {
    uid = process.getuid?.() ?? 0,
    gid = process.getgid?.() ?? 0,
    mode: present = newMode,
  } = stats ?? {}
  const isOpenKey = newMode === 0o600 && (present & 0o007) !== 0
  const mode = isOpenKey ? newMode : present & 0o777
  const isChanged = stats === null || (await readFile(path, 'latin1')) !== text
  if (isOpenKey && !isChanged) await chmod(path, mode)
  return { path, text, ownership: { uid, gid, mode }, isChanged }
}

/** All are on the disk before the first is moved into place, so a full disk cannot leave a new key beside an old certificate. */
async function replaceAll([first, ...rest]: readonly Target[]): Promise<void> {
  if (first !== undefined)
    await replaceFile(first.path, first.text, {
      ownership: first.ownership,
      check: () => replaceAll(rest),
      move: moveIntoPlace,
    })
}

async function run([program, ...args]: readonly string[], io: CliIo): Promise<void> {
  if (program === undefined) return
  const child = spawn(program, args, { stdio: ['ignore', 2, 2], env: io.env })
  const [code, signal] = await once(child, 'exit').catch((error: unknown) => [null, messageOf(error)])
  if (code !== 0)
    throw new CliError(
      'CLI_FAILED',
      `the files are written, but ${program} failed (${signal ?? `exit code ${code}`}); run it yourself, since the next export finds no change`,
    )
}
