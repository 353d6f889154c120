import t from 'tap'
import { safety } from '../../safety.ts'
import { until } from '../../until.ts'
import { HomeSite, PATIENCE } from './site.ts'

const timeout = 280_000
t.setTimeout(3 * timeout)
const site = await HomeSite.start(t, ['n1'])

t.test('a folder with a link is copied, and then renamed', { timeout }, async (t) => {
  site.compose('blog', './data:/a')
  await site.run('deploy ~/blog')
  await site.inside('blog', 'echo blog >/a/word')

  await site.sh('cp -a blog trial')
  const copied = await site.attempt('deploy ~/trial')
  t.match(copied, { code: 1, text: /--name blog.*--adopt n1.*leads to the data of the project "blog"/s })
  await site.sh(/sudo cp [^`]*/.exec(copied.text)?.[0] ?? 'false')
  await site.run('deploy ~/trial')
  t.equal(
    await site.inside('trial', 'cat /a/word; echo trial >/a/word'),
    'blog',
    'the printed command gives it a copy',
  )
  t.equal(
    await site.inside('blog', 'cat /a/word'),
    'blog',
    safety('the copy has not written to its original'),
  )

  await site.sh('mv blog site')
  t.match(await site.attempt('deploy ~/site'), {
    code: 1,
    text: /which still runs.*This command is accepted:\n.*--name blog/s,
  })
  await site.run('projects stop blog')
  t.match(await site.run('deploy ~/site'), /takes over the folder "data" from the project "blog"/)
  await site.run('projects remove blog --volumes --yes')
  t.equal(
    await site.inside('site', 'cat /a/word'),
    'blog',
    safety('the removal leaves the renamed project its data'),
  )
  t.equal(await site.sh('cat site/data/word; ls'), 'blog\nsite\ntrial')

  await site.sh('cp -a site twin')
  await site.run('deploy ~/twin --adopt n1')
  await site.run('projects remove site --volumes --yes')
  t.equal(
    await site.inside('twin', 'cat /a/word'),
    'blog',
    safety('data that a hidden link leads to are spared'),
  )
})

t.test('an adopted folder is moved, copied and replaced', { timeout }, async (t) => {
  site.compose('apps/wiki', './data:/a')
  await site.sh('mkdir apps/wiki/data; echo one >apps/wiki/data/word')
  await site.run('deploy ~/apps/wiki')

  await site.sh('mv apps stacks')
  t.match(await site.run('deploy ~/stacks/wiki'), /is now ".*stacks\/wiki", and the project follows it/)
  await site.run('projects restart wiki')
  t.equal(
    await site.inside('wiki', 'cat /a/word; echo two >/a/word'),
    'one',
    safety('it runs on the moved data'),
  )
  t.equal(await site.sh('cat stacks/wiki/data/word; test ! -e apps'), 'two')
  t.notMatch(await site.run('projects data wiki'), /apps/)
  t.match(await site.run('deploy ~/stacks/wiki'), /Nothing has changed/)

  await site.run('projects stop wiki')
  await site.sh('mkdir disk; cp -a stacks/wiki disk/; rm -r stacks')
  t.match(await site.attempt('deploy ~/disk/wiki'), {
    code: 1,
    text: /is another folder.*This command is accepted:\n.*--adopt n1/s,
  })
  await site.run('deploy ~/disk/wiki --adopt n1')
  t.equal(await site.inside('wiki', 'cat /a/word'), 'two')

  await site.run('projects stop wiki')
  await site.sh('cd disk/wiki; cp -a data saved; rm -r data; mv saved data')
  await site.run('projects start wiki --detach')
  const status = async () => (await site.attempt('projects wiki')).text
  await until(async () => /is not the folder on which the project last ran/.test(await status()), {
    ...PATIENCE,
    why: status,
  })
  // The command is refused while the host is looking at its data again.
  await until(
    async () => !/try again/.test((await site.attempt('projects move wiki n1 --existing --yes')).text),
    PATIENCE,
  )
  t.equal(await site.inside('wiki', 'cat /a/word'), 'two', 'the user accepts a folder that was copied back')
})
