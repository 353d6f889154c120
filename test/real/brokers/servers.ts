/* The real nats-server and mosquitto on loopback, each with a plain port and one with TLS. */

import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { userInfo } from 'node:os'
import { join } from 'node:path'
import { takesConnections } from '../../../runtime/takes-connections.ts'
import { folderWith } from '../../agent/features/sources/push/folder.ts'
import { certificate } from '../../discovery/health/certificate.ts'
import { until } from '../../until.ts'
import { reservePorts } from '../ports.ts'

export const PASSWORD = 'open-sesame-4711'
const LIFETIME_MS = 240_000

/** Starts both. The user `cluster` may do anything, and `reader` may publish nothing. */
export async function startBrokers(t) {
  const [folder, block] = [folderWith(t, { password: `${PASSWORD}\n`, wrong: 'wrong-4712' }), reservePorts()]
  const at = (name) => join(folder, name)
  const { cert } = certificate(folder, 'IP:127.0.0.1')
  const ports = {}
  for (const name of ['nats', 'tls', 'mqtt', 'mqtts']) ports[name] = await block.next()
  const users = [
    { user: 'cluster', password: PASSWORD },
    { user: 'reader', password: PASSWORD, permissions: { publish: { deny: 'constellation.>' } } },
  ]
  const nats = (name, more) => {
    const config = { host: '127.0.0.1', port: ports[name], jetstream: { store_dir: at(name) }, ...more }
    writeFileSync(at(`${name}.conf`), JSON.stringify(config, null, 1))
    return ['nats-server', '-c', at(`${name}.conf`)]
  }
  writeFileSync(at('users'), users.map(({ user }) => `${user}:${PASSWORD}\n`).join(''))
  execFileSync('mosquitto_passwd', ['-U', at('users')])
  writeFileSync(at('rules'), 'user cluster\ntopic readwrite #\nuser reader\ntopic read #\n')
  const settings = [
    `user ${userInfo().username}\npassword_file ${at('users')}\nacl_file ${at('rules')}`,
    `persistence true\npersistence_location ${folder}/`,
    `listener ${ports.mqtt} 127.0.0.1`,
    `listener ${ports.mqtts} 127.0.0.1\ncertfile ${at('cert.pem')}\nkeyfile ${at('key.pem')}\n`,
  ]
  writeFileSync(at('mosquitto.conf'), settings.join('\n'))
  const commands = [
    nats('nats', { authorization: { users } }),
    nats('tls', {
      authorization: { token: PASSWORD },
      tls: { cert_file: at('cert.pem'), key_file: at('key.pem') },
    }),
    ['mosquitto', '-c', at('mosquitto.conf')],
  ]
  let running = []
  const start = async () => {
    running = commands.map(([program, ...args]) =>
      spawn(program, args, { stdio: 'ignore', timeout: LIFETIME_MS }),
    )
    for (const port of Object.values(ports))
      await until(() => takesConnections({ host: '127.0.0.1', port }, 1000))
  }
  const stop = () => Promise.all(running.splice(0).map((child) => child.kill() && once(child, 'exit')))
  t.teardown(() => stop().then(() => block.release()))
  await start()
  const url = (scheme, port = scheme) => `${scheme}://127.0.0.1:${ports[port]}`
  return { start, stop, url, at, ca: String(cert), login: { user: 'cluster', password_file: at('password') } }
}
