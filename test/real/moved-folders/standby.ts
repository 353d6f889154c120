import t from 'tap'
import { safety } from '../../safety.ts'
import { until } from '../../until.ts'
import { HomeSite, PATIENCE } from './site.ts'

const timeout = 500_000
t.setTimeout(2 * timeout)
const site = await HomeSite.start(t, ['n1', 'n2'])

const prints = (script: string, expected: string, node = 'n1') => {
  const output = () => site.sh(script, node).catch(String)
  return until(async () => (await output()).includes(expected), { ...PATIENCE, why: output })
}

t.test('the folder of a project with a standby is moved', { timeout }, async (t) => {
  site.compose('shop', './pg15:/a', 'db:/db')
  await site.sh('mkdir shop/pg15; echo one >shop/pg15/word')
  await site.run('deploy ~/shop --on n1 --standby --takeover manual')
  await prints('mountpoint shop/pg15', 'is a mountpoint')

  await t.resolves(
    prints('docker volume ls -q | grep -x shop_db', 'shop_db', 'n2'),
    'the standby blocks the volume',
  )
  await t.rejects(
    site.sh('docker run --rm --net none -v shop_db:/db localhost/bb:1 true', 'n2'),
    /shop-has-its-data-on-n1/,
  )

  const agent = site.cluster.agent('n1')
  await agent.kill()
  const reader =
    'docker run -d --name reader --net none --restart always --stop-signal KILL -v $PWD/shop/pg15:/a:ro'
  await site.sh(`umount shop/pg15; ${reader} --ulimit nofile=1024 localhost/bb:1 sleep 9999`)
  const inode = await site.sh('stat -c %i.%w shop/pg15')
  agent.start()
  await t.resolves(
    prints('docker exec reader busybox cat /a/word', 'one'),
    'a reader that started before the agent sees the data',
  )
  await site.sh('docker rm -f reader; mkdir below; mount --bind --make-private shop below')
  t.equal(
    await site.sh('stat -c %i.%w below/pg15; umount below; rmdir below'),
    inode,
    'its folder was not created again',
  )

  site.compose('shop', './pg15:/a', 'db:/db', 'more:/more')
  await site.sh('mv shop store')
  t.match(await site.attempt('deploy ~/store'), { code: 1, text: /in the pool of a standby.*--name shop/s })
  t.match(await site.run('deploy ~/store --name shop'), /the project follows it/)
  await site.inside('shop', 'echo two >/a/word')
  await site.run('projects rollback shop --with-data --yes')
  await t.resolves(
    prints('mountpoint store/pg15; cat store/pg15/word', 'one'),
    safety('the name follows a restore'),
  )

  await site.sh('mv store outlet; echo three >outlet/pg15/word')
  await site.run('projects move shop n2 --yes')
  t.equal(await site.inside('shop', 'cat /a/word', 'n2'), 'three', 'a blocker gives way to the data')
  await t.resolves(
    prints('cat outlet/pg15/word', 'No such file'),
    safety('a name that was moved without a deploy shows no stale data'),
  )
  t.equal(await site.sh('ls'), 'outlet', 'the old paths stay free')
})

t.test('the data of a project with a standby are reorganised', { timeout }, async (t) => {
  site.compose('wiki', './pg15:/a', 'db:/db')
  await site.run('deploy ~/wiki --on n1 --standby --takeover manual')
  await site.inside('wiki', 'echo one >/a/word')
  await prints('docker volume ls -q', 'wiki_db', 'n2')
  await site.run('projects remove wiki --yes')
  await t.resolves(
    prints('docker volume ls -q | grep -c wiki_db || echo free', 'free', 'n2'),
    'a removal frees the names',
  )

  site.compose('wiki', './pg16:/a', 'db:/db')
  await site.sh('cp -a wiki/pg15 wiki/pg16')
  const linked = await site.attempt('deploy ~/wiki')
  t.match(linked, { code: 1, text: /is only a link to other data/ })
  await site.sh(`${/sudo cp [^`]*/.exec(linked.text)?.[0]}; echo two >>wiki/pg16/word`)
  t.match(await site.run('deploy ~/wiki'), /is new to the pool, and is copied into it/)
  t.equal(
    await site.inside('wiki', 'cat /a/word; echo three >/a/word'),
    'one\ntwo',
    safety('it starts on the reorganised data'),
  )
  await t.resolves(prints('cat wiki/pg16/word', 'three'), 'the new name leads into the pool')
})
