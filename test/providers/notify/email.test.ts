import { createServer } from 'node:net'
import t from 'tap'
import type { ReceiverOptions } from '../../../providers/notify/options.ts'
import { deliver } from '../../../providers/notify/receivers/deliver.ts'
import { greetingName } from '../../../providers/notify/receivers/email.ts'
import { loadConfig } from '../../agent/tables.ts'
import { listen } from '../node-facts/servers.ts'
import { envOf, messageOf, NEVER, optionsOf } from './fixtures.ts'

const via = (url: string) => ({ email: { url, from: 'a@example.com', to: 'b@example.com' } })

t.test('the greeting has a full name, or the address of the connection', async (t) => {
  t.equal(greetingName(['n1.example.net', 'example.com'], '10.0.0.1'), 'n1.example.net')
  for (const host of ['attic', 'localhost.localdomain', '10.0.0.1', 'my_host.lan'])
    t.equal(greetingName([host, 'example.com'], '10.0.0.1'), 'example.com', host)
  t.equal(greetingName(['attic', 'attic'], '10.0.0.1'), '[10.0.0.1]')
  t.equal(greetingName(['attic', 'attic'], 'fe80::1%eth0'), '[IPv6:fe80::1]')
})

t.test('port 465 without smtps:// earns a warning', async (t) => {
  const warningsOf = (url: string) => {
    const all: string[] = []
    loadConfig({
      file: null,
      flags: {},
      env: envOf(via(url)),
      hostname: 'n1',
      onWarning: (text) => all.push(text),
    })
    return all.join()
  }
  for (const scheme of ['smtp', 'smtp+plain'])
    t.match(warningsOf(`${scheme}://mail.invalid:465`), 'write smtps://')
  for (const url of ['smtps://mail.invalid:465', 'smtp://mail.invalid:4650']) t.equal(warningsOf(url), '')
})

t.test('a server that never greets may wait for TLS', async (t) => {
  const errorAfter = async (greeting: string) => {
    const port = await listen(
      t,
      createServer((socket) => socket.end(greeting)),
    )
    const receiver = optionsOf(via(`smtp://127.0.0.1:${port}`)).receivers[0] as ReceiverOptions
    return (await deliver(receiver, messageOf('m'), NEVER))?.message
  }
  t.match(await errorAfter(''), 'write smtps://')
  t.equal(await errorAfter('421 busy\r\n'), 'the exchange with the server failed (421)')
})
