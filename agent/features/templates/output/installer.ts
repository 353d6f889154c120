import { hash } from 'node:crypto'
import type { Stats } from 'node:fs'
import { chmod, lchown, readFile, rm } from 'node:fs/promises'
import { dirname, resolve } from 'node:path'
import { exists, type Ownership, replaceFile, syncPath } from '../../../../runtime/atomic-file.ts'
import { moveIntoPlace } from '../../../../runtime/bound-file.ts'
import { FileLock } from '../../../../runtime/file-lock.ts'
import { runUserCommand, type UserCommand } from '../../../../runtime/user-command.ts'
import { CliError } from '../../../cli/errors.ts'
import type { RenderedTemplate } from '../reader.ts'
import { withCandidate } from './including.ts'
import { beside, explained, type TemplateTarget, targetOf } from './target.ts'

/** In the words of the check: the path of what it is to look at. */
const CANDIDATE = '{}'
const NEVER = new AbortController().signal

export interface InstallOptions extends Pick<UserCommand, 'env' | 'timeoutMs'> {
  readonly out: string
  readonly mode: number | null
  /** Empty: there is none. */
  readonly check: readonly string[]
  readonly includedBy: string | null
  readonly command: readonly string[]
}

/** `reloaded`: the file was right, but the command had not succeeded with it yet. */
export type InstallOutcome = 'unchanged' | 'written' | 'reloaded'

/** Puts renderings in place: check, replace, run the command, and go back if that fails. A crash at any point loses nothing. */
export class Installer {
  readonly #options: InstallOptions
  readonly #lock = new FileLock()
  /** Checkers and servers quote the line that they dislike. */
  #isQuiet = false

  constructor(options: InstallOptions) {
    this.#options = options
  }

  /** Makes this process the only writer of the file. @throws CliError, `CLI_BUSY` if there is another */
  async claim(): Promise<TemplateTarget> {
    const { out } = this.#options
    try {
      const target = await targetOf(out)
      if (await this.#lock.take(target.lock)) return target
    } catch (error) {
      throw explained(error, out)
    }
    throw new CliError(
      'CLI_BUSY',
      `another \`constellation template\` is writing ${JSON.stringify(out)}; stop it first`,
    )
  }

  close(): void {
    this.#lock.release()
  }

  /**
   * Makes the file hold `rendered`. The signal stops a check; once the file is replaced, the command may finish.
   * @throws CliError that says which file is in place
   */
  async install({ text, hasSecret }: RenderedTemplate, signal: AbortSignal): Promise<InstallOutcome> {
    const target = await this.claim()
    const { path, stats, candidate, pending } = target
    const mode = this.#options.mode ?? (hasSecret ? 0o600 : stats === null ? 0o644 : stats.mode & 0o7777)
    const content = Buffer.from(text)
    this.#isQuiet ||= hasSecret
    try {
      if (stats?.size === content.length && content.equals(await readFile(path))) {
        if ((stats.mode & 0o7777) !== mode) await chmod(path, mode)
        if (!(await exists(pending))) return 'unchanged'
        await this.#reload(target)
        return 'reloaded'
      }
      await write(candidate, content, stats, mode)
      await this.#check(target, signal)
      if (this.#options.command.length > 0) await prepareReturn(target)
      await moveIntoPlace(candidate, path)
      await syncPath(dirname(path))
      await this.#reload(target)
      return 'written'
    } catch (error) {
      throw explained(error, this.#options.out)
    } finally {
      await rm(candidate, { force: true }).catch(() => {})
    }
  }

  async #check(target: TemplateTarget, signal: AbortSignal): Promise<void> {
    const { check, includedBy, out } = this.#options
    if (check.length === 0) return
    // Beside the original, because paths in it are relative to its folder.
    const shown =
      includedBy === null
        ? target.candidate
        : beside(resolve(includedBy), `${hash('sha256', target.path).slice(0, 8)}.candidate`)
    try {
      if (includedBy !== null) await replaceFile(shown, await withCandidate(includedBy, out, target))
      const failure = await this.#run(
        check.map((word) => word.split(CANDIDATE).join(shown)),
        signal,
      )
      if (failure !== null)
        throw this.#failed(`the check ${failure}, so ${JSON.stringify(out)} stays as it was`)
    } finally {
      if (includedBy !== null) await rm(shown, { force: true })
    }
  }

  async #reload(target: TemplateTarget): Promise<void> {
    const { command, out } = this.#options
    const failure = command.length === 0 ? null : await this.#run(command, NEVER)
    if (failure === null) return confirm(target)
    const [said, name] = [`the command ${failure}`, JSON.stringify(out)]
    if (await exists(target.previous)) {
      await moveIntoPlace(target.previous, target.path)
      await syncPath(dirname(target.path))
      // A failed restart leaves the server down until it is started with the old file.
      const again = await this.#run(command, NEVER)
      if (again === null) await confirm(target)
      throw this.#failed(`${said}, so the old ${name} is back; with that it ${again ?? 'succeeded'}`)
    }
    if (target.stats !== null) throw this.#failed(said)
    await rm(target.path)
    throw this.#failed(`${said}, so the new ${name} is removed again`)
  }

  #run(argv: readonly string[], signal: AbortSignal): Promise<string | null> {
    const { env, timeoutMs } = this.#options
    return runUserCommand({ argv, env, timeoutMs, isQuiet: this.#isQuiet }, signal)
  }

  #failed(message: string): CliError {
    const hidden = this.#isQuiet ? '. Its output is not shown, because the file has a secret' : ''
    return new CliError('CLI_FAILED', message + hidden)
  }
}

/** Keeps the old file, so that going back needs no room on the disk. One that an earlier attempt has kept is the better one. */
async function prepareReturn({ path, stats, previous, pending }: TemplateTarget): Promise<void> {
  if (!(await exists(pending))) await rm(previous, { force: true })
  if (stats !== null && !(await exists(previous)))
    await write(previous, await readFile(path), stats, stats.mode & 0o7777)
  await replaceFile(pending, '')
}

async function confirm({ previous, pending }: TemplateTarget): Promise<void> {
  await rm(previous, { force: true })
  await rm(pending, { force: true })
}

/** Writes a file with the owner and group of `like`, as far as this user may give them. */
async function write(path: string, content: Buffer, like: Stats | null, mode: number): Promise<void> {
  const ownership: Ownership = { uid: like?.uid ?? -1, gid: like?.gid ?? -1, mode }
  const check = (temporary: string) => lchown(temporary, -1, ownership.gid).catch(() => {})
  await replaceFile(path, content, { ownership, check })
}
