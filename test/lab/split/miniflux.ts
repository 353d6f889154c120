/* examples/miniflux, and the ways in which scenes use it. */
import { equal } from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import type { Host } from '../../real/hosts/host.ts'
import { FLOATING_ADDRESS, quoted } from '../lab.ts'
import { makeImages } from '../machines/images.ts'
import { nowMs, type Visit, Visitor } from '../machines/visitor.ts'
import { killAgent } from '../projects/agents.ts'
import { copyExamples, typeExample } from '../projects/examples.ts'
import type { ProjectSite } from '../projects/site.ts'
import { eventually } from '../scenes.ts'
import { addressOf, type Container, containerOf, containersOf, inside } from './containers.ts'

export const WEB = 'miniflux/miniflux'
export const DB = 'miniflux/db'
/** With a password, Miniflux would run bcrypt for each request. */
const API_KEY = 'key-of-the-lab'

/** Types the commands of the example with the database on this host, and checks that three copies can write to it. */
export async function deployMiniflux(site: ProjectSite, dbHost: Host, flags = ''): Promise<void> {
  const { hosts } = site.lab
  await makeImages(hosts[0], 'postgres', 'miniflux')
  await copyExamples(hosts[0])
  await typeExample(site, 'miniflux', (command) => command.replace('db=n1', `db=${dbHost.name} ${flags}`))
  await sql(
    [dbHost],
    `INSERT INTO api_keys (user_id, token, description) SELECT id, '${API_KEY}', 'lab' FROM users`,
  )
  await allWrite([...new Set([...hosts, dbHost])], 3)
}

/** Runs a statement in the container of the database, and returns a line for each row. */
export async function sql(hosts: readonly Host[], statement: string): Promise<string> {
  return inside(await containerOf(hosts, DB), `psql -U miniflux -Atc ${quoted(statement)}`)
}

/** Creates a category through one copy, past Traefik. @throws Error unless Miniflux acknowledges it in time */
export async function write(copy: Container, withinS = 30): Promise<void> {
  const request = `-H 'X-Auth-Token: ${API_KEY}' -d '{"title":"${randomUUID()}"}'`
  await copy.host.must(
    `curl -sSf -m ${withinS} ${request} http://${await addressOf(copy)}:8080/v1/categories`,
  )
}

/** @throws Error unless so many copies run on these hosts, and each of them can write */
export async function allWrite(hosts: readonly Host[], count: number, withinS?: number): Promise<void> {
  const copies = await containersOf(hosts, WEB)
  equal(copies.length, count, `${copies.length} copies run instead of ${count}`)
  await Promise.all(copies.map((copy) => write(copy, withinS)))
}

/** A visitor at the floating address. Each GET request makes Miniflux ask its database, and each POST request creates a category. */
export class MinifluxVisitor extends Visitor {
  readonly #prefix: string

  constructor({ lab }: ProjectSite) {
    const prefix = randomUUID()
    super(lab.enterVisitor, FLOATING_ADDRESS, 'feeds.example.com', {
      paths: { GET: '/healthcheck', POST: '/v1/categories' },
      body: `{"title":"${prefix} NUMBER"}`,
      headers: { 'x-auth-token': API_KEY },
    })
    this.#prefix = prefix
  }

  /** Counts the requests that fail from the start of `act` until the visitor is served again. */
  async cost(act: () => Promise<unknown>): Promise<{ failed: number; text: string }> {
    await this.served(2000)
    const from = nowMs()
    await act()
    await this.served(3000)
    const { asked, failed, results } = await this.outageSince(from)
    const posts = this.failedPostsSince(from).map(
      ({ result, at }) => `${result} at ${Math.round(at - from)} ms`,
    )
    const text = `${failed} of ${asked} GET requests ${JSON.stringify(results)} and ${posts.length} POST requests [${posts.slice(0, 5).join(', ')}] failed`
    return { failed: failed + posts.length, text }
  }

  /** The acknowledged writes that the database lacks. @throws Error if none was acknowledged */
  async lost(hosts: readonly Host[]): Promise<Visit[]> {
    const writes = this.acknowledgedPosts()
    if (writes.length === 0) throw new Error('the visitor has written nothing')
    const kept = new Set((await sql(hosts, 'SELECT title FROM categories')).split('\n'))
    return writes.filter(({ number }) => !kept.has(`${this.#prefix} ${number}`))
  }

  [Symbol.dispose](): void {
    this.stop()
  }
}

/**
 * Opens a transaction from the address of the copy on `from`, kills the agents of both hosts, and sends the commit at once.
 * Returns the milliseconds from the kill to the end of the client. @throws Error unless the transaction commits
 */
export async function commitThroughKill(from: Host, dbHost: Host): Promise<number> {
  const title = randomUUID()
  const copy = await containerOf([from], WEB)
  const password = await inside(copy, 'cat /run/secrets/miniflux_db_password')
  const script = `{ echo "BEGIN; INSERT INTO categories (user_id, title) SELECT id, '${title}' FROM users;"
    until [ -e /tmp/commit ]; do sleep 0.1; done; echo 'COMMIT;'; } |
    psql -v ON_ERROR_STOP=1 postgres://miniflux:${password}@db/miniflux`
  await makeImages(from, 'postgres')
  await from.must(
    `docker run -d --name psql --network container:${copy.id} postgres:15-alpine sh -c ${quoted(script)}`,
  )
  try {
    const open = `SELECT count(*) FROM pg_stat_activity WHERE state = 'idle in transaction' AND query LIKE '%${title}%'`
    await eventually('the transaction is open', async () => equal(await sql([dbHost], open), '1'))
    const killedAtMs = nowMs()
    await Promise.all([from, dbHost].map(killAgent))
    const said = await from.must(
      'docker exec -d psql touch /tmp/commit; docker wait psql; docker logs psql 2>&1',
    )
    const tookMs = nowMs() - killedAtMs
    equal(said, '0\nBEGIN\nINSERT 0 1\nCOMMIT')
    equal(await sql([dbHost], `SELECT count(*) FROM categories WHERE title = '${title}'`), '1')
    return tookMs
  } finally {
    await from.must('docker rm -fv psql')
  }
}
