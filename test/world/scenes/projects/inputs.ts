/* New versions that come from a secret or an image, and not from the Compose file. */

import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { safety } from '../../../safety.ts'
import { until } from '../../../until.ts'
import type { Server } from '../../cluster.ts'
import type { Inode } from '../../kernel/file-system.ts'
import { said, systemctl } from '../../operator.ts'
import { APPLICATION } from '../../programs/application.ts'
import { dockerOf } from '../../programs/docker/docker.ts'
import { app } from '../../project.ts'
import { ROUTED, texts, withShop } from './shop.ts'

function contains(inode: Inode, text: string): boolean {
  return inode.content.includes(text) || inode.entries.values().some((each) => contains(each, text))
}

t.test('a changed secret replaces only the service that has it, and is stored on no disk', async (t) => {
  await withShop(1, async (shop, [n1]) => {
    await n1.must('secrets set word', { input: 'swordfish' })
    await shop.deploy({
      services: { web: app(1, { ...ROUTED, secrets: ['word'] }), cache: app(1) },
      secrets: { word: { external: true } },
    })
    const steps = await shop.stepsOf(() => n1.must('secrets set word', { input: 'marlinspike' }))
    t.strictSame(texts(steps), ['start web 2', 'stop web 1'], 'only its service is replaced')
    const restart = await shop.stepsOf(() => systemctl(n1, 'restart').then(() => sleep(10_000)))
    t.strictSame([texts(restart), await shop.load('web', '/run/secrets/word')], [[], 'marlinspike'])
    t.strictSame(
      [n1.host.disk.root, n1.host.files.find('/run', 'stat')].map((root) => contains(root, 'marlinspike')),
      [false, true],
      safety('the secret is only in memory'),
    )
  })
})

t.test('an image of one host reaches the others, and only a new build is a new version', async (t) => {
  await withShop(3, async (shop, servers) => {
    const [n1] = servers
    const build = (release: number) =>
      dockerOf(n1.host).addImage('own', {
        ...APPLICATION,
        config: { ...APPLICATION.config, Env: [`MARK=${release}`] },
      })
    const hasOurTag = async ({ host }: Server) =>
      JSON.stringify(await dockerOf(host).ask('GET /images/json')).includes('constellation.invalid/own')
    const untilTags = (wanted: boolean) =>
      until(async () => (await Promise.all(servers.map(hasOurTag))).every((has) => has === wanted), {
        within: 60_000,
        why: wanted ? 'the spare has the image too' : 'our tags are gone',
      })
    const file = { services: { web: { image: 'own' } } }
    build(1)
    shop.write(file)
    t.match(
      await said(n1, `deploy ${shop.folder} --copies 2 --verbose --yes`),
      /from the host n1.*docker\.io.*exit 0$/,
    )
    await shop.deploy(file)
    build(2)
    await shop.deploy(file)
    t.strictSame(shop.running(), ['n1 web 2', 'n2 web 2'])
    t.has(await shop.page(shop.instance('web', servers[1])), { mark: '2' })
    await untilTags(true)
    await n1.must('projects remove shop --yes')
    await untilTags(false)
  })
})
