import type { Test } from 'tap'
import { findCompose } from '../../../providers/projects/runner/plan/compose-program.ts'
import { until } from '../../until.ts'
import { runCommand } from '../command.ts'
import { type EngineHost, startHosts } from './hosts.ts'

const PATIENCE = { within: 120_000 }

function service(text: string, more: string): string {
  return `{ image: 'localhost/bb:1', stop_signal: SIGKILL, command: [sh, -c, 'echo ${text} >/www/index.html; httpd -f -h /www'], ${more} }`
}

/** Only `web` is in the network `side`. @param prefix the first three numbers of the subnet of `back` */
function shop(prefix: string, text = 'web'): string {
  return `services:
  db: ${service('db', `networks: { back: { ipv4_address: ${prefix}.30 } }`)}
  web: ${service(text, 'container_name: web, networks: { back: , side: { ipv4_address: 10.61.8.8 } }')}
networks:
  back:
    attachable: true
    driver_opts: { com.docker.network.bridge.name: br_back }
    ipam: { config: [{ subnet: ${prefix}.0/24, gateway: ${prefix}.254, aux_addresses: { printer: ${prefix}.2 } }] }
  side:
    driver_opts: { com.docker.network.bridge.name: br_side }
    ipam: { config: [{ subnet: 10.61.0.0/16 }] }
`
}

const TUNNELLED = `services: { client: ${service('client', 'networks: [exit]')} }
networks:
  exit:
    external: true
    driver_opts: { com.docker.network.bridge.enable_ip_masquerade: 'false' }
    ipam: { config: [{ subnet: 10.62.0.0/24 }] }
`

function get(host: EngineHost, from: string, target: string): Promise<string> {
  return host.inside(from, `timeout 10 busybox wget -qO- http://${target}/`)
}

function addressOf(host: EngineHost, container: string): Promise<string> {
  return host.docker('inspect', '-f', '{{.NetworkSettings.Networks.shop_back.IPAddress}}', container)
}

/** Returns the arguments of the command that a message recommends. */
function commandIn(message: string): string[] {
  return /docker (network create [^`]+? exit)\b/.exec(message.replace(/\s+/g, ' '))?.[1]?.split(' ') ?? []
}

export async function subnets(t: Test): Promise<void> {
  const { hosts } = await startHosts(t)
  const [n1, n2, n3] = hosts
  const step = (name: string, body: (t: Test) => Promise<void>) => t.test(name, { timeout: 400_000 }, body)

  await step('a running project is split, and keeps its subnets, gateway and bridge names', async (t) => {
    await n1.deploy('shop', shop('10.60.1'), '--on', 'n1')
    await n1.docker(
      'run',
      '-d',
      '--name=guest',
      '--network=shop_back',
      'localhost/bb:1',
      'sh',
      '-c',
      'sleep 9999',
    )
    const said = await n1.deploy('shop', shop('10.60.1'), '--on', 'db=n3', '--on', 'n1,n2')
    t.match(said.replace(/\s+/g, ' '), /room for 5 hosts with 45 containers each/)
    for (const host of hosts)
      await t.resolves(host.place.shell('ip address show br_back | grep 10.60.1.254/24'))
    for (const host of [n1, n2]) {
      t.same(await host.resolve('web', 'db'), ['10.60.1.30'])
      t.equal(await get(host, 'web', '10.60.1.30'), 'db')
      t.equal(await get(host, 'web', '10.61.8.8'), 'web', 'each host has the other network for itself')
    }
    t.equal(await get(n3, 'db', 'web-2'), 'web')
    t.equal(await n3.docker('network', 'ls', '-qf', 'name=shop_side'), '')
    t.equal(await n1.docker('exec', 'guest', 'sh', '-c', 'wget -qO- http://10.60.1.30/'), 'db')
    t.match(await n1.cli('projects', 'run', 'shop', 'web', '--', 'sh', '-c', 'wget -qO- http://db/'), /^db/)
  })

  await step('a service that stops first needs no second address', async (t) => {
    const address = await addressOf(n2, 'web')
    await n1.deploy('shop', shop('10.60.1', 'new'))
    t.equal(await addressOf(n2, 'web'), address)
    t.equal(await get(n3, 'db', address), 'new')
  })

  await step('a fixed address follows a move to the host of a caller', async (t) => {
    await n1.cli('projects', 'move', 'shop/db', 'n2')
    t.equal(await get(n2, 'db', 'localhost'), 'db')
    for (const host of [n1, n2]) t.equal(await get(host, 'web', '10.60.1.30'), 'db')
  })

  await step('the subnet is edited', async (t) => {
    await n1.deploy('shop', shop('10.60.2'), '--on', 'db=any', '--copies', 'db=1')
    for (const host of [n1, n2]) t.equal(await get(host, 'web', '10.60.2.30'), 'db')
    t.match(await addressOf(n1, 'guest'), /^10\.60\.2\./)
  })

  await step('a fixed address outlasts the loss of its host', async (t) => {
    // The filter `name=db` would also match the hexadecimal name of a helper container.
    const copiesOfDb = () =>
      n2.docker('ps', '-f', 'label=com.docker.compose.service=db', '--format', '{{.Names}}')
    t.match(await copiesOfDb(), /db-1$/)
    t.equal(await get(n2, 'db', 'localhost'), 'db')
    await n2.place.shell(
      'nft "table ip cut { chain in { type filter hook input priority 0; iifname eth0 drop; }; chain out { type filter hook output priority 0; oifname eth0 drop; }; }"',
    )
    await t.resolves(until(() => get(n1, 'web', '10.60.2.30'), PATIENCE))
    await n2.place.shell('nft delete table ip cut')
    await until(async () => (await copiesOfDb()) === '', { ...PATIENCE, why: copiesOfDb })
    t.equal(await until(() => get(n2, 'web', '10.60.2.30'), PATIENCE), 'db', 'also from its former host')
  })

  await step('the project becomes whole again, and no other project gets its subnet there', async (t) => {
    await n1.deploy('shop', shop('10.60.2'), '--ungroup', '--on', 'n1')
    t.equal(await get(n1, 'web', '10.60.2.30'), 'db')
    t.equal(await n1.docker('ps', '-aqf', 'label=io.constellation.link'), '')
    t.match(await addressOf(n1, 'guest'), /^10\.60\.2\./)
    await t.rejects(n1.deploy('twin', shop('10.60.2'), '--on', 'n1'), /overlaps\s+that\s+of/)
  })

  await step('forty services of one host are updated within their part of a /24', async (t) => {
    const crowd = (text: string): string => `services:
${Array.from({ length: 40 }, (_, at) => `  app${at}: ${service(text, '')}`).join('\n')}
  caller: ${service('caller', '')}
networks: { default: { ipam: { config: [{ subnet: 10.63.0.0/24 }] } } }`
    await n1.deploy('crowd', crowd('one'), '--on', 'n2', '--on', 'caller=n1')
    await n1.deploy('crowd', crowd('two'))
    const answers = await n1.inside('caller', 'for at in $(seq 0 39); do wget -qO- http://app$at/; done')
    t.same(answers.split('\n'), Array(40).fill('two'))
    await n1.cli('projects', 'remove', 'crowd')
  })

  await step('plain Compose runs no job while an external network is missing', async (t) => {
    const job = "job: { image: 'localhost/bb:1', network_mode: none, command: [sh, -c, exit] }"
    const text = TUNNELLED.replace('client:', `${job}, client:`).replace(
      '[exit]',
      '[exit], depends_on: [job]',
    )
    const file = `${t.testdir({ 'compose.yaml': text })}/compose.yaml`
    const { program = '', args = [] } = (await findCompose(AbortSignal.timeout(30_000))) ?? {}
    const options = { env: { DOCKER_HOST: `unix://${n3.engine.socket}` }, timeoutMs: 60_000 }
    const { err } = await runCommand(program, [...args, '-p', 'plain', '-f', file, 'up', '-d'], options)
    t.match(err, /declared as external/)
    t.equal(await n3.docker('ps', '-aqf', 'name=plain'), '')
  })

  await step('an external network with settings is left to the operator, on a later host too', async (t) => {
    const refusal = await n1.deploy('vpn', TUNNELLED, '--on', 'n1').catch(String)
    t.match(refusal, /compose.yaml:\d.*missing on n1/s)
    await n1.docker(...commandIn(refusal))
    await n1.deploy('vpn', TUNNELLED, '--on', 'n1')
    t.match(await n1.docker('network', 'inspect', 'exit'), /10\.62\.0\.0\/24.*masquerade": "false"/s)
    await n1.deploy('vpn', TUNNELLED, '--on', 'n1,n3', '--copies', '1')
    const late = await n1.cli('projects', 'scale', 'vpn', '2').catch(String)
    t.same(commandIn(late), commandIn(refusal), late)
    t.equal(await n3.docker('network', 'ls', '-qf', 'name=exit'), '')
    await n3.docker(...commandIn(refusal))
    t.equal(await until(() => get(n3, 'client', 'localhost'), PATIENCE), 'client')
  })
}
