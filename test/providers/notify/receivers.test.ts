import t from 'tap'
import type { ReceiverOptions } from '../../../providers/notify/options.ts'
import { deliver, whyUnusable } from '../../../providers/notify/receivers/deliver.ts'
import { SERVICES } from '../../../providers/notify/receivers/services.ts'
import { fakeReceivers, SECRET } from './fake-receivers.ts'
import { HOSTILE, messageOf, NEVER, optionsOf } from './fixtures.ts'

const only = (section: object) => optionsOf(section).receivers[0] as ReceiverOptions

t.test('each receiver shows names as text, and takes a long message with its id', async (t) => {
  const fake = await fakeReceivers(t)
  for (const receiver of optionsOf(fake.settings).receivers) {
    const { name } = receiver
    t.equal(await deliver(receiver, messageOf('m1'), NEVER), null, name)
    if (name === 'heartbeat') continue
    t.ok(fake.got(name)[0]?.shown.endsWith(`${HOSTILE}\n${HOSTILE}\nid m1`), name)
    for (const text of ['😀'.repeat(1750), '<'.repeat(7000), '"'.repeat(7000)]) {
      t.equal(
        await deliver(receiver, messageOf('m2', { title: text.slice(0, 300), text }), NEVER),
        null,
        name,
      )
      t.match(fake.got(name).at(-1)?.shown, /^[^\ufffd]+\nid m2$/, name)
    }
  }
})

t.test('refusals are told apart, and none repeats a secret', async (t) => {
  const fake = await fakeReceivers(t)
  const slack = only({ slack: fake.settings.slack })
  const cases = [
    [429, { 'retry-after': '7' }, 'rate_limited', { code: 'NTF_FAILED', pauseMs: 7000 }],
    [429, {}, '{"retry_after":1.5}', { pauseMs: 1500 }],
    [429, {}, '{"parameters":{"retry_after":9}}', { pauseMs: 9000 }],
    [429, {}, '{"retry_after_ms":20}', { pauseMs: 20 }],
    [
      400,
      {},
      '{"description":"Bad Request: chat not found"}',
      { code: 'NTF_REJECTED', message: /chat not found/ },
    ],
    [401, {}, `{"error":"no token ${SECRET}"}`, { code: 'NTF_FAILED', message: /401: check/ }],
    [404, {}, `Cannot POST /slack/${SECRET}`, { code: 'NTF_FAILED' }],
    [410, {}, 'channel_is_archived', { code: 'NTF_GONE' }],
    [307, { location: `${fake.base}/slack/${SECRET}` }, '', { message: /redirects/ }],
    [500, {}, 'x'.repeat(1e6), { message: /^it answered 500$/ }],
  ] as const
  for (const [status, headers, body, expected] of cases) {
    fake.answers.set('slack', (response) => response.writeHead(status, headers).end(body))
    const error = await deliver(slack, messageOf('m'), NEVER)
    t.match({ ...error, message: error?.message }, expected)
    t.notMatch(error?.stack, SECRET)
  }
  t.equal(fake.got('slack').length, cases.length)
  fake.answers.set('slack', (response) => response.destroy())
  t.equal((await deliver(slack, messageOf('m'), NEVER))?.code, 'NTF_FAILED', 'it may have arrived')
  const late = new AbortController()
  fake.answers.set('slack', () => late.abort())
  t.match((await deliver(slack, messageOf('m'), late.signal))?.message, 'in time')
})

t.test('a 200 is no success if its body says otherwise', async (t) => {
  const { file, base, settings, answers } = await fakeReceivers(t)
  const errorOf = async (name: keyof typeof settings, body?: string) => {
    if (body) answers.set(name, (response) => response.end(body))
    return (await deliver(only({ [name]: settings[name] }), messageOf('m'), NEVER))?.message ?? 'sent'
  }
  file('heartbeat', `${base}/heartbeat/mistyped`)
  t.match(await errorOf('heartbeat'), 'knows no such check')
  t.match(await errorOf('heartbeat', 'OK (rate limited)'), 'raise notify.heartbeat.every')
  t.match(await errorOf('slack', '{"ok":false,"error":"not_authed"}'), '"not_authed"')
  const page = '<!DOCTYPE html><title>Log in</title>'
  t.match(await errorOf('ntfy', page), 'a web page')
  t.equal(await errorOf('heartbeat', page), 'sent', 'any URL may count heartbeats')
  t.equal(await errorOf('webhook', '{"ok":false}'), 'sent', 'a webhook may answer with any 2xx')
})

t.test('a Telegram group that has become a supergroup still gets its messages', async (t) => {
  const { settings, got } = await fakeReceivers(t)
  const sendTo = (chat: number) =>
    deliver(only({ telegram: { ...settings.telegram, chat } }), messageOf('m'), NEVER)
  t.equal(await sendTo(-1), null)
  t.strictSame(
    got('telegram').map(({ json }) => json.chat_id),
    ['-1', '-100'],
  )
  t.match((await sendTo(-2))?.message, /chat not found.*notify.telegram.chat to -200/)
})

t.test(
  "a chat that imitates Slack shows the whole message, and Slack's notification only the title",
  async (t) => {
    const { file, base, settings, got } = await fakeReceivers(t)
    const slack = only({ slack: settings.slack })
    const message = messageOf('m', { title: 'Down', text: '```\n@all <!here> a && `b`' })
    file('slack', `${base}/mattermost/${SECRET}`)
    t.equal(await deliver(slack, message, NEVER), null)
    t.equal(got('mattermost')[0]?.shown, "[home] Down\n'''\n@all ‹!here› a && `b`\nid m")
    // This request is only built.
    file('slack', 'https://hooks.slack.com/services/x')
    t.has((await SERVICES.slack(slack))(message).json, { text: '[home] Down' })
  },
)

t.test('a login in a secret URL becomes a header', async (t) => {
  const fake = await fakeReceivers(t)
  fake.file('slack', `${fake.base.replace('//', '//me:p%40ss@')}/slack/${SECRET}`)
  await deliver(only({ slack: fake.settings.slack }), messageOf('m'), NEVER)
  t.equal(fake.got('slack')[0]?.headers.authorization, `Basic ${btoa('me:p@ss')}`)
})

t.test('a wrong file is named and not quoted', async (t) => {
  const { file, settings, base } = await fakeReceivers(t)
  file('ntfy', `${base}/?${SECRET}`)
  for (const name of ['token', 'slack', 'discord', 'heartbeat']) file(name, `${SECRET}\nmore`)
  for (const name of ['bot', 'keys']) file(name, SECRET)
  for (const receiver of optionsOf(settings).receivers) {
    const why = await whyUnusable(receiver)
    t.match(why, /^\/\S+ must hold /)
    t.notMatch(why, SECRET)
  }
})

t.test('wrong settings are refused, and a misplaced secret is not repeated', async (t) => {
  const cases = [
    [{ slack: { url_file: `https://chat.invalid/${SECRET}` } }, /must name a file/],
    [{ gotify: { url: 'https://push.invalid', token_file: SECRET } }, /must name a file/],
    [
      { gotify: { url: `https://push.invalid/message?token=${SECRET}`, token_file: '/t' } },
      /only the server/,
    ],
    [
      { telegram: { url: `https://bots.invalid/bot1:${SECRET}`, token_file: '/t', chat: 1 } },
      /only the server/,
    ],
    [{ email: { url: `smtp://me:${SECRET}@mail.invalid`, from: 'a@b', to: 'c@d' } }, /only the server/],
    [
      { email: { url: 'smtp://mail.invalid', from: 'a@b', user: 'me' } },
      /needs notify.email.to and notify.email.password_file/,
    ],
    [{ webhook: { url_file: '/u' } }, /needs notify.webhook.secret_file/],
    [{ quiet_hours: '07:00-07:00' }, /two different times/],
    [{ time_zone: 'Berlin' }, /no time zone/],
    [{ mute: 'two-host' }, /did you mean "two-hosts"/],
    [{ relay: { events: 'host-*' } }, /no type of event/],
  ] as const
  for (const [section, expected] of cases)
    t.notMatch(String(t.throws(() => optionsOf(section), expected)), SECRET)
})
