import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { SerialQueue } from '../../../runtime/serial-queue.ts'
import { runCommand } from '../../real/command.ts'
import { FLOATING_ADDRESS, type Lab } from '../lab.ts'
import { nowMs } from '../machines/visitor.ts'
import { attemptsFrom } from '../truth/attempts.ts'

export const REPOSITORY = '/api/v1/repos/ada/notes'
const PAUSE_MS = 400
const PAGE = 50
/** A commit starts Gitea's hooks, and takes much of the hosts' processor time. */
const WRITES_PER_COMMIT = 15

/** The command, in Gitea's container, that creates the writer's user and prints a token. */
export const NEW_USER =
  'gitea admin user create --username ada --email ada@example.com --random-password --must-change-password=false --access-token'

/** A write that Gitea has acknowledged. */
export interface GiteaWrite {
  readonly kind: 'issue' | 'attachment' | 'commit'
  readonly id: string
  /** When it was acknowledged, by {@link nowMs}. */
  readonly atMs: number
}

/** What a visitor has met while it wrote. */
export interface Writing {
  readonly acknowledged: number
  /** The error of each write that was not acknowledged. */
  readonly failures: readonly string[]
  /** The longest time between two acknowledged writes. */
  readonly gapMs: number
}

/** An attachment, as Gitea's database lists it. */
interface GiteaAttachment {
  readonly id: number
  readonly name: string
  readonly uuid: string
  readonly created_at: string
}

export interface GiteaDamage {
  readonly lost: GiteaWrite[]
  /** The attachments, acknowledged or not, whose row names a missing or incomplete file. */
  readonly torn: GiteaAttachment[]
}

/**
 * A user of Gitea who comes through the floating address, and makes one write at a time. An issue is stored in the database, a commit
 * in Gitea's folder, and an attachment in both. It remembers what Gitea has acknowledged, and can look for all of that.
 */
export class Writer {
  /** Oldest first. */
  writes: GiteaWrite[] = []
  readonly token: string
  /** Whether the lab asks all agents for their findings while its writes fail, which takes processor time. */
  isWatched = true
  readonly #curl: readonly string[]
  readonly #address: string
  /** Gitea answers 500 to one of two simultaneous uploads to an issue, because each changes the issue's version. */
  readonly #uploads = new SerialQueue()
  readonly #announce: (at: number, failure: string | null) => void

  /** @param newUser the output of {@link NEW_USER} */
  constructor(lab: Pick<Lab, 'enterVisitor'>, site: string, newUser: string, address = FLOATING_ADDRESS) {
    this.#address = address
    this.#announce = (at, failure) =>
      attemptsFrom(lab.enterVisitor).notify({ site, address, at, endedAt: nowMs(), failure })
    const token = /\b[0-9a-f]{40}\b/.exec(newUser)?.[0] ?? ''
    this.token = token
    const headers = ['-H', `Host: ${site}`, '-H', `Authorization: token ${token}`]
    this.#curl = [...lab.enterVisitor, 'curl', '-sS', '--noproxy', '*', ...headers]
  }

  /** Creates the repository, and the first issue, which receives the attachments. */
  async start(): Promise<void> {
    await this.#post('/api/v1/user/repos', { name: 'notes', auto_init: true, readme: 'Default' }, 30)
    await this.write('issue')
  }

  /** @throws Error unless Gitea acknowledges the write */
  async write(kind: GiteaWrite['kind']): Promise<void> {
    const id = randomUUID()
    const form = ['--form', `attachment=${contentOf(id)};filename=${id}.txt`]
    if (kind === 'issue') await this.#post(`${REPOSITORY}/issues`, { title: id }, 5)
    else if (kind === 'commit') await this.#post(`${REPOSITORY}/contents/${id}`, { content: btoa(id) }, 15)
    else await this.#uploads.run(() => this.#ask(`${REPOSITORY}/issues/1/assets`, 5, ...form))
    this.writes.push({ kind, id, atMs: nowMs() })
  }

  /** Writes from before `act` until a write after it is acknowledged. @throws Error if that takes two minutes */
  async during(act: () => Promise<unknown>): Promise<Writing> {
    await this.write('issue')
    const writing = { acknowledged: 0, failures: [] as string[], gapMs: 0 }
    let endedAt = Number.POSITIVE_INFINITY
    let isGivenUp = false
    const write = async (): Promise<void> => {
      for (let turn = 1, lastAt = nowMs(); !isGivenUp; turn++) {
        const begunAt = nowMs()
        try {
          await this.write(turn % WRITES_PER_COMMIT === 0 ? 'commit' : turn % 2 ? 'attachment' : 'issue')
          writing.acknowledged++
          writing.gapMs = Math.max(writing.gapMs, nowMs() - lastAt)
          lastAt = nowMs()
          if (begunAt > endedAt) return
        } catch (cause) {
          writing.failures.push(String(cause))
          // The end of an outage is timed with a quick write.
          turn = 0
          if (begunAt > endedAt + 120_000) throw new Error('Gitea takes no writes', { cause })
        }
        await sleep(PAUSE_MS)
      }
    }
    const acted = act().then(
      () => {
        endedAt = nowMs()
      },
      (error) => {
        isGivenUp = true
        throw error
      },
    )
    for (const result of await Promise.allSettled([acted, write()]))
      if (result.status === 'rejected') throw result.reason
    return writing
  }

  /** Reads everything back. */
  async check(): Promise<GiteaDamage> {
    const found = new Set<string>()
    for (let page = 1, isFull = true; isFull; page++) {
      const issues = await this.#get(`issues?limit=${PAGE}&page=${page}`)
      for (const { title } of issues) found.add(title)
      isFull = issues.length === PAGE
    }
    for (const { path } of (await this.#get('git/trees/main')).tree) found.add(path)
    const rows: GiteaAttachment[] = await this.#get('issues/1/assets')
    for (const row of rows) found.add(idOf(row))
    const urls = rows.map(({ uuid }) => `${this.#address}/attachments/${uuid}`)
    const files = rows.length === 0 ? '' : await this.#run('-m', '30', '-w', '\\n', ...urls)
    const whole = new Set(files.split('\n'))
    return {
      lost: this.writes.filter(({ id }) => !found.has(id)),
      torn: rows.filter((row) => !whole.has(contentOf(idOf(row)))),
    }
  }

  /** Leaves these writes out of later checks. */
  forget(lost: readonly GiteaWrite[]): void {
    this.writes = this.writes.filter((write) => !lost.includes(write))
  }

  async remove(attachment: GiteaAttachment): Promise<void> {
    await this.#ask(`${REPOSITORY}/issues/1/assets/${attachment.id}`, 30, '-X', 'DELETE')
    this.forget(this.writes.filter(({ id }) => id === idOf(attachment)))
  }

  async #get(path: string) {
    return JSON.parse(await this.#ask(`${REPOSITORY}/${path}`, 30))
  }

  #post(path: string, body: object, seconds: number): Promise<string> {
    return this.#ask(path, seconds, '--json', JSON.stringify(body))
  }

  #ask(path: string, seconds: number, ...options: readonly string[]): Promise<string> {
    return this.#run('--fail-with-body', '-m', String(seconds), ...options, this.#address + path)
  }

  async #run(...options: readonly string[]): Promise<string> {
    const [program = '', ...words] = this.#curl
    const at = nowMs()
    const { code, out, err } = await runCommand(program, [...words, ...options], { timeoutMs: 120_000 })
    if (this.isWatched) this.#announce(at, code === 0 ? null : err.trim().slice(0, 200))
    if (code !== 0) throw new Error(`${options.at(-1)}: ${err.slice(0, 200)}${out.slice(0, 300)}`)
    return out
  }
}

/** It is too long for btrfs to store it with the file's metadata. */
function contentOf(id: string): string {
  return id.repeat(200)
}

function idOf({ name }: GiteaAttachment): string {
  return name.replace('.txt', '')
}
