import { imageNews } from '../../../../../agent/features/projects/updates/news.ts'
import { queueNews } from '../../../../../providers/notify/news.ts'
import { ReplicatedOutboxStore } from '../../../../../providers/notify/outbox/store.ts'
import { Bench } from '../../../../providers/notify/fixtures.ts'
import { until } from '../../../../until.ts'
import { t } from '../../../../world/tap.ts'
import { runInProcess } from '../../../cli/run.ts'
import { requestOf, WEB, WITH_DB } from '../api/server.ts'
import { digestOf, NEVER, updatesSite } from './site.ts'

t.test('each distinct tag is checked once a day with its login, unless that is off', async (t) => {
  const { deploy, run, pass, outdated, script, world, root, context } = await updatesSite(t)
  await deploy(`${WEB}  own: { image: own }\n  fixed: { image: "redis@${digestOf('r')}" }`)
  const { bundle } = requestOf(
    'services: { a: { image: "docker.io/library/nginx:latest" }, b: { image: r.test/app } }',
  )
  await run(
    { bundle: { ...bundle, logins: [{ registry: 'r.test', username: 'ada', password: 'x' }] } },
    {},
    'blog',
  )
  script.releases.nginx = '2'
  t.same(await pass(23), [])
  t.same(await pass(1), ['HEAD nginx', 'GET app ada'])
  t.same(await pass(23), [])
  t.same((await outdated()).images.map(({ state }) => state).sort(), ['fixed', 'fixed', 'newer'])
  script.releases.nginx = '3'
  await deploy(WEB)
  t.has((await outdated()).images, [{ state: 'current' }], 'a check from before a deploy does not count')
  world.imageCheck = 'off'
  await root('DELETE /api/v1/projects/blog')
  t.same(await pass(48), [])
  t.same([...context.store.tags.values.keys()], ['docker.io/library/nginx:latest'])
})

t.test('a rate limit pauses the whole registry, and questions that count as pulls are spread', async (t) => {
  const { deploy, pass, script, root } = await updatesSite(t)
  await deploy(WITH_DB)
  script.answersHead = false
  t.same([(await pass(24)).length, (await pass(0.2)).length, (await pass(0.1)).length], [1, 0, 1])
  Object.assign(script, { answersHead: true, failure: 'toomanyrequests: slow down' })
  t.equal((await pass(24)).length, 1)
  script.failure = null
  t.match((await root('POST /api/v1/outdated')).json().projects[0].images[1], {
    problem: /limits requests/,
    isRequested: false,
  })
  t.same(await pass(0.9), [])
  t.equal((await pass(0.2)).length, 2)
})

t.test('a check that keeps failing is a finding, until --check succeeds', async (t) => {
  const { deploy, pass, script, findings, root, outdated } = await updatesSite(t)
  const env = { CONSTELLATION_HTTP_ADDR: `unix://${root.socketPath}` }
  const check = async () => {
    const ended = runInProcess(['projects', 'outdated', '--check'], { env })
    await until(async () => (await outdated()).images[0].isRequested)
    await pass(0)
    return ended
  }
  await deploy(WEB)
  script.failure = 'connection refused'
  for (const hours of [24, 1, 2, 4, 8]) await pass(hours)
  t.same(findings(), [])
  t.match(await check(), { code: 1, out: /unknown \(connection refused\)/ })
  t.match(findings(), [{ code: 'project-image-check-failing' }])
  Object.assign(script, { failure: null, releases: { nginx: '2' } })
  t.match(await check(), { code: 0, out: /shop +nginx .* newer image\n/ })
  t.same(findings(), [])
})

t.test('each newer digest is told once, and is not rolled out by default', async (t) => {
  const { deploy, pass, script, consensus, context, world, record } = await updatesSite(t)
  const bench = new Bench()
  const store = new ReplicatedOutboxStore(consensus)
  bench.replaceSender({ store })
  const heardAfter = async (release: string): Promise<number> => {
    script.releases.nginx = release
    await pass(24)
    await queueNews(
      bench.context,
      { next: () => imageNews(context, NEVER) },
      (noting) => store.fenced(noting),
      NEVER,
    )
    await bench.run(60)
    return bench.attempts.length
  }
  await deploy(WEB)
  t.same(
    [await heardAfter('2'), await heardAfter('2'), await heardAfter('3'), await heardAfter('2')],
    [1, 1, 2, 2],
  )
  t.has(bench.attempts[0].body, { type: 'news', title: 'Newer images for "shop"' })
  world.imageCheck = 'quiet'
  t.equal(await heardAfter('4'), 2)
  t.equal(record().versions.length, 1)
})
