import assert from 'node:assert/strict'
import { createHmac } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer, type IncomingHttpHeaders, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import type { Test } from 'tap'

/** Part of every secret URL, token and password. */
export const SECRET = 'swordfishsecret'
export const SIGNING_KEY = Buffer.alloc(32, 7).toString('base64')

/** Telegram's groups that have a new id. The bot is only in -100. */
const SUPERGROUPS: Readonly<Record<string, number>> = { '-1': -100, '-2': -200 }

interface Received {
  /** The method and the path below the name of the receiver. */
  readonly line: string
  readonly headers: IncomingHttpHeaders
  readonly raw: string
  readonly json: ReturnType<typeof JSON.parse>
}

function signed({ line, headers, raw, json }: Received): string {
  assert.equal(line, `POST /${SECRET}`)
  const { 'webhook-id': id, 'webhook-timestamp': seconds, 'webhook-signature': signatures } = headers
  const mac = createHmac('sha256', Buffer.from(SIGNING_KEY, 'base64'))
    .update(`${id}.${seconds}.${raw}`)
    .digest('base64')
  assert(String(signatures).split(' ').includes(`v1,${mac}`))
  assert(Math.abs(Date.now() / 1000 - Number(seconds)) < 300 && Buffer.byteLength(raw) < 20_000)
  return `${json.data.title}\n${json.data.text}\nid ${id}`
}

/** Each checks a request against the documented rules of its service, refuses live markup, and answers what a reader would see. */
const SERVICES: Readonly<Record<string, (request: Received) => string>> = {
  ntfy({ line, headers, json, raw }) {
    assert.deepEqual(
      [line, json.topic, headers.authorization, json.markdown],
      ['POST /', SECRET, `Bearer ${SECRET}`, undefined],
    )
    assert(
      Buffer.byteLength(json.message) <= 4096 &&
        Buffer.byteLength(json.title) <= 1024 &&
        Buffer.byteLength(raw) <= 8192,
    )
    assert([1, 2, 3, 4, 5].includes(json.priority))
    assert.match(json.sequence_id, /^[\w-]{1,64}$/)
    assert.doesNotMatch(json.title, /=\?.*\?=/, 'it decodes encoded words')
    return `${json.title}\n${json.message}`
  },
  gotify({ line, headers, json }) {
    assert.deepEqual(
      [line, headers['x-gotify-key'], json.extras['client::display'].contentType],
      ['POST /message', SECRET, 'text/plain'],
    )
    assert(json.priority >= 0 && json.priority <= 10)
    return `${json.title}\n${json.message}`
  },
  slack({ line, json, raw }) {
    const block = json.blocks[0].text
    assert.deepEqual([line, block.type, json.mrkdwn], [`POST /${SECRET}`, 'plain_text', false])
    assert(block.text.length <= 3000 && !/[<>]/.test(raw))
    return block.text.replaceAll('&lt;', '<').replaceAll('&gt;', '>').replaceAll('&amp;', '&')
  },
  /** It takes Slack's webhooks, but ignores `blocks` and `mrkdwn`. Only code is safe from Markdown and mentions. */
  mattermost({ json: { text } }) {
    const [before, code, ...after] = text.split('```')
    assert.deepEqual([before, after], ['', ['']])
    return code.trim()
  },
  discord({ line, json: { content, allowed_mentions } }) {
    assert.deepEqual([line, allowed_mentions], [`POST /${SECRET}?wait=true`, { parse: [] }])
    assert(content.length <= 2000)
    assert.doesNotMatch(content.replace(/\\[\W_]/g, ''), /[*_~`|<[@]/)
    return content.replace(/\\(\W|_)/g, '$1')
  },
  telegram({ line, json }) {
    assert.deepEqual([line, json.parse_mode], [`POST /bot1:${SECRET}/sendMessage`, undefined])
    assert(json.text.length <= 4096 && json.entities[0].length === json.text.length)
    return json.text
  },
  matrix({ line, headers, json, raw }) {
    assert.equal(
      line,
      `PUT /_matrix/client/v3/rooms/!r%3Aexample.com/send/m.room.message/${json.body.split(' ').at(-1)}`,
    )
    assert.deepEqual(
      [headers.authorization, json['m.mentions'], json.format],
      [`Bearer ${SECRET}`, {}, undefined],
    )
    assert(Buffer.byteLength(raw) <= 65_536)
    return json.body
  },
  webhook: signed,
  relay: signed,
  heartbeat({ line }) {
    assert.match(line, /^GET /)
    return ''
  },
}

/** The status and the body with which a service answers a well-formed request. */
function answerOf(name: string, { line, json }: Received): readonly [number, string] {
  // healthchecks.io answers 200 even for a check that it does not know.
  if (name === 'heartbeat') return [200, line === `GET /${SECRET}` ? 'OK' : 'OK (not found)']
  if (name !== 'telegram') return [200, '{}']
  if (json.chat_id === '-100') return [200, '{"ok":true}']
  const successor = SUPERGROUPS[json.chat_id]
  const description = `Bad Request: ${successor ? 'group chat was upgraded to a supergroup chat' : 'chat not found'}`
  return [
    400,
    JSON.stringify({ ok: false, description, parameters: successor && { migrate_to_chat_id: successor } }),
  ]
}

/** Every HTTP receiver on one port of loopback, with the settings that lead to them. It ends with the test. */
export async function fakeReceivers(t: Test) {
  const taken: (Received & { readonly name: string; readonly shown: string })[] = []
  /** Answers in place of a receiver, after the request was noted. */
  const answers = new Map<string, (response: ServerResponse) => void>()
  const server = createServer(async (request, response) => {
    const { method, url = '', headers } = request
    const [, name = '', path] = /^\/(\w+)(.*)/.exec(url) ?? []
    try {
      const raw = await text(request)
      if (raw !== '') assert.equal(headers['content-type'], 'application/json')
      const received = { line: `${method} ${path}`, headers, raw, json: JSON.parse(raw || '{}') }
      taken.push({ ...received, name, shown: SERVICES[name]?.(received) ?? assert.fail(url) })
      const [status, body] = answerOf(name, received)
      const answer = answers.get(name) ?? (() => response.writeHead(status).end(body))
      answer(response)
    } catch (error) {
      t.comment(`${name} refuses: ${error}`)
      response.writeHead(400).end()
    }
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const folder = mkdtempSync(join(tmpdir(), 'cst-notify-'))
  t.teardown(() => {
    server.close().closeAllConnections()
    rmSync(folder, { recursive: true })
  })
  const base = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const file = (name: string, content: string): string => {
    writeFileSync(join(folder, name), `${content}\n`)
    return join(folder, name)
  }
  const at = (name: string) => ({ url_file: file(name, `${base}/${name}/${SECRET}`) })
  const token = { token_file: file('token', SECRET) }
  const keys = { secret_file: file('keys', `whsec_${'A'.repeat(32)}\nwhsec_${SIGNING_KEY}`) }
  const settings = {
    ntfy: { ...at('ntfy'), ...token },
    gotify: { url: `${base}/gotify/`, ...token },
    slack: at('slack'),
    discord: at('discord'),
    telegram: { url: `${base}/telegram`, token_file: file('bot', `1:${SECRET}`), chat: -100 },
    matrix: { url: `${base}/matrix`, room: '!r:example.com', ...token },
    webhook: { ...at('webhook'), ...keys },
    relay: { ...at('relay'), ...keys },
    heartbeat: at('heartbeat'),
  }
  return {
    base,
    folder,
    file,
    settings,
    answers,
    got: (name: string) => taken.filter((each) => each.name === name),
  }
}
