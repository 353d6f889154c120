import t from 'tap'
import { settingsOfRequest } from '../../../../agent/features/projects/contract/deploy/settings.ts'
import {
  advice,
  amending,
  command,
  setTo,
  setting,
  textFor,
  worded,
  wordedRefusal,
} from '../../../../providers/projects/spec/remedy.ts'

const FILE = { declared: { where: 'compose.yaml:1' } }

t.test('each kind of setting is a flag, a line, and a field of a request', async (t) => {
  for (const [field, value, flag, line] of [
    ['once', true, '--once', '`once: true`'],
    ['once', false, '--no-once', '`once: false`'],
    ['on', { kind: 'nodes', nodes: ['n1', 'n2'] }, '--on n1,n2', '`on: [n1, n2]`'],
    ['copies', { min: 2, max: 5 }, '--copies 2..5', '`copies: 2..5`'],
    ['cpu', 70, '--cpu 70', '`cpu: 70`'],
    ['address', '10.0.0.5', '--address 10.0.0.5', '`address: "10.0.0.5"`'],
    ['address', null, '--no-address', 'no `address:`'],
    ['standby', true, '--standby', '`standby: true`'],
    ['standby', false, '--no-standby', '`standby: false`'],
    ['standby', 'n2', '--standby-on n2', '`standby: n2`'],
    ['takeover', 'manual', '--takeover manual', '`takeover: manual`'],
    ['healthyWithin', 90_000, '--healthy-within 1m30s', '`healthy_within: 1m30s`'],
    ['forward', ['auto', '53/udp'], '--forward auto,53/udp', '`forward: "auto,53/udp"`'],
    ['autoUpdate', '03:00-05:00 UTC', "--auto-update '03:00-05:00 UTC'", '`auto_update: "03:00-05:00 UTC"`'],
    ['middlewares', ['login'], '--middleware login', '`middlewares: [login]`'],
    [
      'domains',
      [{ name: 'a.test', service: 'web', port: 80 }],
      '--domain a.test=web:80',
      '`domains: ["a.test=web:80"]`',
    ],
    [
      'standbyExclude',
      ['/a', '/b $c'],
      "--standby-exclude /a --standby-exclude '/b $c'",
      '`standby_exclude: [/a, "/b $$c"]`',
    ],
  ]) {
    const made = setTo(field, value)
    t.strictSame([textFor(null, made), textFor(FILE, made)], [flag, line])
    t.strictSame(settingsOfRequest(made.fixes[0])[field], value, flag)
  }
})

t.test('a setting of one service, and one without a value', async (t) => {
  for (const [made, flag, line] of [
    [
      setTo('copies', { min: 3, max: 3 }, 'web'),
      '--copies web=3',
      '`copies: 3` under x-constellation.services.web',
    ],
    [
      setTo('standby', true, 'db'),
      '--standby-on db=any',
      '`standby: true` under x-constellation.services.db',
    ],
    [setting('on'), '--on', '`on:`'],
    [setting('domains', 'NAME'), '--domain NAME', '`NAME` in the list `domains:`'],
    [setting('load', 'COMMAND', 'db'), '--load db=COMMAND', '`load: { db: COMMAND }`'],
  ])
    t.strictSame([textFor(null, made), textFor(FILE, made)], [flag, line])
  t.strictSame(setTo('once', true, 'web').fixes, [{ settings: { once: 'true' }, service: 'web' }])
  t.strictSame(setting('domains', 'NAME').fixes, [])
})

t.test('a command is quoted, and has sudo unless it only reads', async (t) => {
  for (const [made, text] of [
    [command`projects ${'shop'}`, 'constellation projects shop'],
    [command`projects data ${'shop'}`, 'constellation projects data shop'],
    [command`projects data ${'shop'} --delete trash`, 'sudo constellation projects data shop --delete trash'],
    [command`projects logs ${'shop'}`, 'sudo constellation projects logs shop'],
    [command`deploy ${'/a b; c'} ${['--name', 'shop']}`, "sudo constellation deploy '/a b; c' --name shop"],
  ])
    t.equal(textFor(FILE, made), `\`${text}\``)
  t.strictSame(
    command`projects move shop NODE`.fixes,
    [{ template: ['constellation', 'projects', 'move', 'shop', 'NODE'] }],
    'a placeholder is never offered as a command to send back',
  )
})

t.test('a refusal lists its remedies in order, and offers no flag that the file would refuse', async (t) => {
  const fix = setTo('unpublish', true)
  const remedy = advice`add ${fix}, or run ${command`projects stop ${'shop'}`}`
  const draft = { where: null, message: 'the port is taken', remedy, amendment: amending(fix) }
  const fixes = [
    { settings: { unpublish: 'true' } },
    { command: ['constellation', 'projects', 'stop', 'shop'] },
  ]
  t.strictSame(wordedRefusal(null, draft), {
    ...draft,
    remedy: 'add --unpublish, or run `sudo constellation projects stop shop`',
    amendment: { add: [{ option: '--unpublish' }] },
    fixes,
  })
  t.strictSame(wordedRefusal(FILE, draft), {
    where: 'compose.yaml:1',
    message: draft.message,
    remedy: 'add `unpublish: true`, or run `sudo constellation projects stop shop`',
    fixes,
  })
  for (const undoing of [setTo('once', false), setTo('autoUpdate', null)])
    t.notOk(wordedRefusal(FILE, { ...draft, amendment: amending(undoing) }).amendment, `nor ${undoing}`)
  t.strictSame(worded(FILE, { message: 'a folder "--once"' }), { message: 'a folder "--once"' })
})
