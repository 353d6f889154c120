/* Commands that go on for a while, through updates, moves and faults. */

import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { httpRequest } from '../../../../runtime/http-request.ts'
import { until } from '../../../until.ts'
import type { Process } from '../../kernel/process.ts'
import { begin, mend, systemctl } from '../../operator.ts'
import type { Image } from '../../programs/docker/image.ts'
import { registryOf } from '../../programs/docker/registry.ts'
import { app } from '../../project.ts'
import { ending, withShop } from '../projects/shop.ts'

/** Each container counts, so that a line that is lost or comes twice shows. */
const TICKER: Image = {
  programs: {
    async '/bin/tick'(_, { env, stdout }: Process) {
      for (let count = 1; ; await sleep(200)) stdout.write(`release ${env.MARK} tick ${count++}\n`)
    },
  },
  config: { Cmd: ['tick'], StopSignal: 'SIGKILL' },
}

const ticker = (release: number) => ({ services: { tick: app(release, { image: 'ticker' }) } })

t.test('logs are followed through an update, and a deploy is watched through faults', async (t) => {
  await withShop(3, async (shop, servers, world) => {
    const [n1, , n3] = servers
    registryOf(world).push('ticker', TICKER)
    await shop.deploy(ticker(1), '--on n1,n2')
    await n1.must('access enable')
    const { secret, accessor } = JSON.parse(
      await n3.must('access token create --policy builtin/projects-read-only --json'),
    )
    n3.host.writeFile('/root/token', secret, 0o600)
    const logs = begin(n3, 'projects logs shop --follow --tail all --json --token-file /root/token')
    await shop.deploy(ticker(2))
    await n3.must(`access token delete ${accessor}`)
    t.equal(await logs.ended(), 1, 'the logs end with their token')
    const lines =
      logs
        .printed()
        .match(/^{.*/gm)
        ?.map((line) => JSON.parse(line)) ?? []
    const containers = Map.groupBy(lines, ({ node, version }) => `${node} ${version}`)
    t.strictSame([...containers.keys()].sort(), ['n1 1', 'n1 2', 'n2 1', 'n2 2'])
    for (const own of containers.values())
      t.equal(
        own.findIndex(({ text, version }, at) => text !== `release ${version} tick ${at + 1}`),
        -1,
        'no line is lost or repeated',
      )
    await n1.must('access disable')

    shop.server = n3
    shop.write({ services: { tick: ending(3, 'no such table') } })
    const failing = begin(n3, `deploy ${shop.folder}`)
    await failing.prints(/^Preparing/m)
    await systemctl(n3, 'restart')
    t.equal(await failing.ended(), 1)
    t.match(failing.printed(), /still watching\n.*\n {2}no such table\nVersion 3 failed: .*exit code 3/s)

    shop.write(ticker(4))
    const interrupted = begin(n3, `deploy ${shop.folder}`)
    await interrupted.prints(/^Preparing/m)
    interrupted.process.kill('SIGINT')
    t.equal(await interrupted.ended(), 75, 'Ctrl-C ends only the watching')
    t.match(interrupted.printed(), 'the cluster goes on')
    await shop.until(({ summary }) => summary.version === 4)
  })
})

t.test('a forwarded port follows a move, and the former host gives its logs until the removal', async (t) => {
  await withShop(3, async (shop, servers) => {
    const [n1, n2] = servers
    const db = app(1, { volumes: ['data:/data'], networks: ['closed'] })
    await shop.deploy(
      { services: { db }, volumes: { data: {} }, networks: { closed: { internal: true } } },
      '--on n2',
    )
    const answering = async (): Promise<string> => {
      const request = { bytesMax: 1 << 20, connection: { agent: false } }
      return JSON.parse((await n1.host.call(() => httpRequest('http://127.0.0.1:6000/', request))).text).host
    }
    await begin(n1, 'projects forward shop db 6000:80').prints(/Forwarding/)
    t.equal(await answering(), 'n2')
    await n1.must('projects move shop n3 --yes')
    t.equal(await answering(), 'n3', 'a new connection follows')
    await systemctl(n2, 'restart')
    await mend(servers)
    t.match(
      await n1.must('projects logs shop --grep serving'),
      /n2 +db .*\n.*n3 +db /,
      'both hosts have logs',
    )
    await n1.must('projects remove shop --volumes --yes')
    await until(() => n2.host.files.list('/var/lib/constellation/project-logs').length === 0)
  })
})
