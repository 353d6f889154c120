import { existsSync } from 'node:fs'
import {
  type NotifyOptions,
  RECEIVERS,
  type ReceiverName,
  type ReceiverOptions,
} from '../../../providers/notify/options.ts'
import type { FeatureSettings } from '../../config/feature-settings.ts'
import type { Given } from '../../config/given.ts'
import { described, settingsOf, unset } from '../../config/setting.ts'
import type { Setting } from '../../config/types.ts'
import {
  duration,
  integer,
  list,
  mailAddress,
  oneOf,
  path,
  shaped,
  text,
  type ValueKind,
} from '../../config/values.ts'
import { eventPattern, findingCode, namePattern, quietHours, timeZone } from './values.ts'

const TELEGRAM_URL = 'https://api.telegram.org'

/** The keys without which a receiver cannot work. */
const NEEDED: Readonly<Record<ReceiverName, readonly string[]>> = {
  ntfy: ['url_file'],
  gotify: ['url', 'token_file'],
  slack: ['url_file'],
  discord: ['url_file'],
  telegram: ['token_file', 'chat'],
  matrix: ['url', 'token_file', 'room'],
  email: ['url', 'from', 'to'],
  webhook: ['url_file', 'secret_file'],
  relay: ['url_file', 'secret_file'],
  heartbeat: ['url_file'],
  nats: ['url'],
  mqtt: ['url'],
}

/** The form of the setting `url` with its words, where that is no URL of HTTP. */
const SERVER_FORMS: Readonly<Partial<Record<ReceiverName, readonly [RegExp, string]>>> = {
  email: [/^smtp(s|\+plain)?:\/\/[^\s@?#/]+$/, 'smtp://HOST[:PORT], smtps://… or smtp+plain://…'],
  nats: [/^(nats|tls):\/\/[^\s@?#/,]+$/, 'nats://HOST[:PORT] or tls://…'],
  mqtt: [/^mqtts?:\/\/[^\s@?#/]+$/, 'mqtt://HOST[:PORT] or mqtts://…'],
}

const SHARED = { class: 'cluster', reloadable: true } as const
const shared = settingsOf((options: NotifyOptions) => options, SHARED)
const policy = settingsOf((options: NotifyOptions) => options.policy, SHARED)
const relay = settingsOf((options: NotifyOptions) => options.relay, SHARED)
const severity = oneOf(['warn', 'fail'])

function of(
  name: ReceiverName,
  kind: ValueKind,
  doc: string,
  read: (receiver: ReceiverOptions) => unknown,
  initial?: string,
): Setting<NotifyOptions> {
  const setting = settingsOf(
    ({ receivers }: NotifyOptions) => receivers.find((each) => each.name === name) ?? null,
  )
  return setting(kind, initial ?? unset(), doc, (receiver) => read(receiver) || null)
}

const mute = (codes: readonly string[]) =>
  policy(list(findingCode(codes)), described('none', []), 'Findings that cause no notification.', 'mute')
const urlFile = (name: ReceiverName, what: string) =>
  of(name, path(), `File with the URL of ${what}.`, (each) => each.urlFile)
const secretFile = (name: ReceiverName, what: string) =>
  of(name, path(), `File with ${what}.`, (each) => each.secretFile)
const least = (name: ReceiverName) =>
  of(name, severity, 'The lowest severity that this receiver gets.', (each) => each.severity, 'warn')
const login = (name: ReceiverName, where: string) =>
  of(name, shaped('one line', /^.+$/), `The login at ${where}.`, (each) => each.user)
/** `receiverOf` checks it, because the error of a kind would quote a token in it. */
const server = (name: ReceiverName, doc: string, initial?: string) =>
  of(name, text('a URL without login and query', String), doc, (each) => each.url, initial)

const POLICY = {
  'notify.after': policy(
    duration('100ms', '24h'),
    '30s',
    'How long something must be wrong before a notification is sent.',
    'afterMs',
  ),
  'notify.host_after': policy(
    duration('100ms', '24h'),
    '1m',
    'The same for a host that does not answer.',
    'hostAfterMs',
  ),
  'notify.end_after': policy(
    duration('100ms', '1h'),
    '1m',
    'How long it must be well again before it is reported as resolved.',
    'endAfterMs',
  ),
  'notify.mute': mute([]),
  'notify.quiet_hours': policy(
    quietHours,
    'off',
    'The time of day in which notifications wait.',
    'quietHours',
  ),
  'notify.quiet_severity': policy(
    severity,
    'warn',
    'The worst that waits during the quiet hours.',
    'quietSeverity',
  ),
  'notify.time_zone': policy(
    timeZone,
    'local',
    'Zone of the quiet hours and of the times in notifications.',
    'timeZone',
  ),
}

const RELAY = {
  'notify.relay.events': relay(
    list(eventPattern),
    described('all', []),
    'The types of events that are relayed.',
    'events',
  ),
  'notify.relay.nodes': relay(
    list(namePattern),
    described('all', []),
    'Events about other nodes are left out.',
    'nodes',
  ),
  'notify.relay.services': relay(
    list(namePattern),
    described('all', []),
    'Events about other services are left out.',
    'services',
  ),
  'notify.relay.batch_max': relay(integer(1, 100), '50', 'Most events in one request.', 'batchMax'),
  'notify.relay.batch_wait': relay(
    duration('10ms', '5m'),
    '1s',
    'How long an event waits for others.',
    'batchWaitMs',
  ),
}

const TABLE = {
  ...POLICY,
  'notify.ntfy.url_file': urlFile('ntfy', 'the topic'),
  'notify.ntfy.token_file': secretFile('ntfy', 'an access token, if the topic needs one'),
  'notify.ntfy.severity': least('ntfy'),
  'notify.gotify.url': server('gotify', 'The Gotify server.'),
  'notify.gotify.token_file': secretFile('gotify', 'the token of an application'),
  'notify.gotify.severity': least('gotify'),
  'notify.slack.url_file': urlFile('slack', 'an incoming webhook'),
  'notify.slack.severity': least('slack'),
  'notify.discord.url_file': urlFile('discord', 'the webhook of a channel'),
  'notify.discord.severity': least('discord'),
  'notify.telegram.url': server('telegram', 'The server of the Bot API.', TELEGRAM_URL),
  'notify.telegram.token_file': secretFile('telegram', 'the token of the bot'),
  'notify.telegram.chat': of(
    'telegram',
    shaped('a number or @channel', /^(-?\d+|@\w+)$/),
    'The chat that the bot writes to.',
    ({ to }) => to[0],
  ),
  'notify.telegram.severity': least('telegram'),
  'notify.matrix.url': server('matrix', 'The homeserver.'),
  'notify.matrix.token_file': secretFile('matrix', 'the access token of a user in the room'),
  'notify.matrix.room': of(
    'matrix',
    shaped('an id in quotes, such as "!abc:example.com"', /^!\S+$/),
    'A room without encryption.',
    ({ to }) => to[0],
  ),
  'notify.matrix.severity': least('matrix'),
  'notify.email.url': server(
    'email',
    'The mail server: `smtp://` demands STARTTLS, `smtps://` begins with TLS, `smtp+plain://` uses none.',
  ),
  'notify.email.user': login('email', 'the mail server'),
  'notify.email.password_file': secretFile('email', 'the password of that login'),
  'notify.email.from': of('email', mailAddress, 'The sender.', ({ from }) => from),
  'notify.email.to': of('email', list(mailAddress), 'The recipients.', ({ to }) => to),
  'notify.email.severity': least('email'),
  'notify.webhook.url_file': urlFile('webhook', 'a program that takes the notifications as JSON'),
  'notify.webhook.secret_file': secretFile('webhook', 'the signing secrets, one on each line'),
  'notify.webhook.severity': least('webhook'),
  'notify.relay.url_file': urlFile('relay', 'a program that takes the events of the cluster'),
  'notify.relay.secret_file': secretFile('relay', 'the signing secrets, one on each line'),
  ...RELAY,
  'notify.nats.url': server(
    'nats',
    'The NATS server, which needs a stream: `tls://` demands TLS, `nats://` does not.',
  ),
  'notify.nats.user': login('nats', 'that server'),
  'notify.nats.password_file': of(
    'nats',
    path(),
    'File with the password of that login.',
    (each) => each.user && each.secretFile,
  ),
  'notify.nats.token_file': of(
    'nats',
    path(),
    'File with a token, in place of a login.',
    (each) => !each.user && each.secretFile,
  ),
  'notify.nats.severity': least('nats'),
  'notify.mqtt.url': server('mqtt', 'The MQTT broker: `mqtts://` uses TLS, `mqtt://` none.'),
  'notify.mqtt.user': login('mqtt', 'that broker'),
  'notify.mqtt.password_file': secretFile('mqtt', 'the password of that login'),
  'notify.mqtt.severity': least('mqtt'),
  'notify.heartbeat.url_file': urlFile('heartbeat', 'a service that raises an alarm when requests stop'),
  'notify.heartbeat.every': shared(
    duration('1s', '1h'),
    '1m',
    'Time between two heartbeats.',
    ({ heartbeatMs }) => heartbeatMs,
  ),
}

/** The settings below `notify`. Receivers belong to the node; what is sent and when can be set for the cluster. */
export const NOTIFY_SETTINGS: FeatureSettings<NotifyOptions> = {
  table: (codes) => ({ ...TABLE, 'notify.mute': mute(codes) }),
  read,
  group: {
    name: 'messages',
    paths: /^notify\./,
    switches: Object.keys(TABLE).filter((key) => /^notify\.\w+\.url/.test(key)),
  },
}

/** Refuses a receiver that is incomplete, and a secret where its file belongs. */
function read(given: Given): NotifyOptions {
  const own = Object.entries(TABLE).filter(
    ([key, setting]) => setting.class === undefined && given.found.has(key),
  )
  return {
    receivers: RECEIVERS.flatMap((name) => {
      const first = own.find(([key]) => key.startsWith(`notify.${name}.`))?.[0]
      return first === undefined ? [] : receiverOf(name, first, given)
    }),
    policy: given.fields(POLICY),
    relay: given.fields(RELAY),
    heartbeatMs: given.reader(TABLE)('notify.heartbeat.every'),
  }
}

/** @param first a setting of it that was given, whose line is named for what is missing */
function receiverOf(name: ReceiverName, first: string, given: Given): ReceiverOptions {
  const pathOf = (key: string): string => `notify.${name}.${key}`
  const all = (key: string) => [given.found.get(pathOf(key))?.value ?? []].flat().map(String)
  const get = (key: string): string => all(key)[0] ?? ''
  const file = (key: string): string => {
    // A bare word that names no file may be the secret itself, which no message must repeat.
    const typed = given.found.get(pathOf(key))?.typed ?? ''
    if (/^(~|\.{0,2})\//.test(typed) || existsSync(get(key))) return get(key)
    if (get(key) !== '')
      given.refuse(
        pathOf(key),
        'must name a file and begin with / or ./; put the secret itself into that file',
      )
    return ''
  }
  const ofLogin = get('user') || get('password_file') ? ['user', 'password_file'] : []
  const missing = [...NEEDED[name], ...ofLogin].filter(
    (key) => get(key) === '' && !given.isRefused(pathOf(key)),
  )
  if (missing.length > 0) given.refuse(first, `needs ${missing.map(pathOf).join(' and ')}`)
  if (name === 'nats' && get('token_file') && ofLogin.length > 0)
    given.refuse(pathOf('token_file'), 'takes the place of user and password_file; give only one login')
  const url = get('url').replace(/\/$/, '')
  const [form, allowed] = SERVER_FORMS[name] ?? [
    /^https?:\/\/[^\s@?#]+$/,
    'https://HOST[:PORT][/PATH] or http://…',
  ]
  if (get('url') !== '' && !(form.test(url) && URL.canParse(url) && !/\/bot\d+:/.test(url)))
    given.refuse(
      pathOf('url'),
      'must name only the server; a token or password belongs into its file',
      allowed,
    )
  if (/^smtp(\+plain)?:.*:465$/.test(url))
    given.warn(pathOf('url'), 'a server on port 465 expects TLS at once: write smtps://')
  return {
    name,
    severity: get('severity') === 'fail' ? 'fail' : 'warn',
    url: url || (name === 'telegram' ? TELEGRAM_URL : ''),
    urlFile: file('url_file'),
    secretFile: file('token_file') || file('secret_file') || file('password_file'),
    to: ['chat', 'room', 'to'].flatMap(all),
    from: get('from'),
    user: get('user'),
  }
}
