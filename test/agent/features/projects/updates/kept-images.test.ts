import t from 'tap'
import { WEB } from '../api/server.ts'
import { ALWAYS, digestOf, updatesSite } from './site.ts'

for (const label of ['enable: false', 'monitor-only: "True"', 'no-pull: 1'])
  t.test(`Watchtower's label ${label} keeps an image out of updates`, async (t) => {
    const { deploy, plan, pass, script, record, outdated } = await updatesSite(t)
    const file = `${WEB}  cache: { image: redis, labels: { com.centurylinklabs.watchtower.${label} } }
  queue: { image: redis }
  proxy: { image: nginx, labels: [com.centurylinklabs.watchtower.enable=true] }`
    const { notes } = await plan(file, ALWAYS)
    t.match(
      notes.filter(({ kind }) => kind === 'auto-update-exempt'),
      [{ message: /"cache".*Watchtower.*"queue"/ }],
    )
    await deploy(file, ALWAYS)
    script.releases.redis = '2'
    await pass(25)
    t.same([record().rollout, record().autoUpdate.attempt], [null, undefined])
    t.match(await outdated(), {
      images: [{ state: 'current' }, { state: 'newer' }],
      autoUpdate: { text: /label/ },
    })
    script.releases.nginx = '3'
    await pass(25)
    t.has(record().versions[1].images, {
      nginx: { digest: digestOf('3') },
      redis: { digest: digestOf('library/redis') },
    })
  })

t.test('a rebuild for a platform that no host has is no newer image', async (t) => {
  const { deploy, plan, pass, script, record, outdated, updates } = await updatesSite(t)
  const indexes = { 1: ['a', 'x'], 2: ['a', 'y'], 3: ['b', 'y'] }
  let reads = 0
  updates.readIndex = async (_, digest) => {
    reads++
    const [, [ours, other]] = Object.entries(indexes).find(([release]) => digestOf(release) === digest)
    return [
      { platform: 'linux/amd64', digest: ours },
      { platform: 'linux/riscv64', digest: other },
    ]
  }
  script.releases.nginx = '1'
  await deploy(WEB, ALWAYS)
  script.releases.nginx = '2'
  await pass(25)
  await pass(25)
  t.same([record().rollout, (await outdated()).images[0].state, reads], [null, 'current', 2])
  t.has(await plan(WEB), { changesNothing: true })
  script.releases.nginx = '3'
  t.has(await plan(WEB), { changesNothing: false })
  await pass(25)
  t.equal(record().versions[1].images.nginx.digest, digestOf('3'))
})
