/* How a user writes to each application of examples/, and reads that back. */
import { hash } from 'node:crypto'
import { quoted } from '../../lab.ts'

/** Asks the application for a path, with more words for curl, and returns the body. @throws Error with the status unless it is below 400 */
export type Ask = (path: string, words?: string) => Promise<string>

/** The client of one application. */
export interface Client {
  /** The folder in examples/, and the name of the project. */
  readonly name: string
  /** Their names in `images.sh`. */
  readonly images: readonly string[]
  /** Returns the words with which curl is signed in. */
  signIn(password: string, ask: Ask): string | Promise<string>
  /** Stores a word of lower-case letters. */
  write(ask: Ask, word: string): Promise<unknown>
  /** Returns a text that contains the word if it is stored. Otherwise it may throw a 404. */
  read(ask: Ask, word: string): Promise<string>
  /** Tries to create an account, if the application has a form for that. */
  signUp?(ask: Ask): Promise<unknown>
}

const basic = (password: string): string => `-u admin:${password}`
const json = (body: object): string => `--json ${quoted(JSON.stringify(body))}`
/** S3 needs this header, which curl before 8 does not send. */
const payloadHash = (body: string): string => `-H x-amz-content-sha256:${hash('sha256', body)}`

export const CLIENTS: readonly Client[] = [
  {
    name: 'gitea',
    images: ['gitea_rootless'],
    signIn: (password) => `-u gitea-admin:${password}`,
    write: (ask, name) => ask('/api/v1/user/repos', json({ name, auto_init: true, readme: 'Default' })),
    read: (ask, word) => ask(`/api/v1/repos/gitea-admin/${word}/raw/README.md`),
    signUp: (ask) =>
      ask(
        '/user/sign_up',
        `-d 'user_name=guest&email=guest@example.com&password=of-a-guest&retype=of-a-guest'`,
      ),
  },
  {
    name: 'miniflux',
    images: ['postgres', 'miniflux'],
    signIn: basic,
    write: (ask, title) => ask('/v1/categories', json({ title })),
    read: (ask) => ask('/v1/categories'),
  },
  {
    name: 'node-red',
    images: ['node_red'],
    async signIn(password, ask) {
      const form = {
        client_id: 'node-red-admin',
        grant_type: 'password',
        scope: '*',
        username: 'admin',
        password,
      }
      return `--oauth2-bearer ${JSON.parse(await ask('/auth/token', json(form))).access_token}`
    },
    write: (ask, label) => ask('/flow', json({ label, nodes: [] })),
    read: (ask) => ask('/flows'),
  },
  {
    name: 'ntfy',
    images: ['ntfy'],
    signIn: basic,
    write: (ask, word) => ask('/alerts', `-d ${word}`),
    read: (ask) => ask('/alerts/json?poll=1'),
    signUp: (ask) => ask('/v1/account', json({ username: 'guest', password: 'of-a-guest' })),
  },
  {
    name: 'radicale',
    images: ['radicale'],
    signIn: basic,
    async write(ask, word) {
      const task = `BEGIN:VCALENDAR\nVERSION:2.0\nBEGIN:VTODO\nUID:1\nSUMMARY:${word}\nEND:VTODO\nEND:VCALENDAR\n`
      await ask(`/admin/${word}/`, '-X MKCALENDAR')
      await ask(`/admin/${word}/1.ics`, `-X PUT -H Content-Type:text/calendar -d ${quoted(task)}`)
    },
    read: (ask, word) => ask(`/admin/${word}/1.ics`),
  },
  {
    name: 'registry',
    images: ['httpd', 'registry'],
    signIn: basic,
    async write(ask, word) {
      const { pathname, search } = new URL(
        await ask('/v2/app/blobs/uploads/', `-X POST -w '%header{location}'`),
      )
      await ask(
        `${pathname}${search}&digest=sha256:${hash('sha256', word)}`,
        `-X PUT -H Content-Type:application/octet-stream -d ${word}`,
      )
    },
    read: (ask, word) => ask(`/v2/app/blobs/sha256:${hash('sha256', word)}`),
  },
  {
    name: 'seaweedfs',
    images: ['seaweedfs'],
    signIn: (password) => `--aws-sigv4 aws:amz:us-east-1:s3 ${basic(password)}`,
    async write(ask, word) {
      await ask(`/${word}`, `-X PUT ${payloadHash('')}`)
      await ask(`/${word}/note`, `-X PUT ${payloadHash(word)} -H Content-Type:text/plain -d ${word}`)
    },
    read: (ask, word) => ask(`/${word}/note`, payloadHash('')),
  },
]
