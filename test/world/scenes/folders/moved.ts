/* A user moves, copies and reorganises the folders of her projects. */

import t from 'tap'
import { safety } from '../../../safety.ts'
import { until } from '../../../until.ts'
import { shows, systemctl } from '../../operator.ts'
import { APP } from '../../programs/application.ts'
import { dockerOf } from '../../programs/docker/docker.ts'
import { type Home, withHome } from './home.ts'

const WITH_STANDBY = '--on n1 --standby --takeover manual'

const word = (home: Home, project: string) => home.project(project).load('app', '/a/word')
const store = (home: Home, project: string, text: string) =>
  home.project(project).store('app', '/a/word', text)

/** Runs the `cp` that a refusal has printed. */
function copyAsTold(home: Home, refusal: string): Promise<string> {
  return home.sh(String(/sudo cp [^`]*/.exec(refusal)).replaceAll('~', '/home/ann'))
}

t.test('a folder with a link is copied, and then renamed', async (t) => {
  await withHome(1, async (home) => {
    home.compose('blog', './data:/a')
    await home.must('deploy ~/blog')
    await store(home, 'blog', 'blog')

    await home.sh('cp -a blog trial')
    const refusal = await home.said('deploy ~/trial')
    t.match(refusal, /--name blog.*--adopt n1.*leads to the data of the project "blog".*exit 1$/)
    await copyAsTold(home, refusal)
    await home.must('deploy ~/trial')
    t.equal(await word(home, 'trial'), 'blog', 'the printed command gives it a copy')
    await store(home, 'trial', 'trial')
    t.equal(await word(home, 'blog'), 'blog', safety('the copy has not written to its original'))

    await home.sh('mv blog site')
    t.match(await home.said('deploy ~/site'), /which still runs.*is accepted: .*--name blog.*exit 1$/)
    await home.must('projects stop blog')
    t.match(await home.said('deploy ~/site'), /takes over the folder "data" from the project "blog".*exit 0$/)
    await home.must('projects remove blog --volumes --yes')
    await home.must('projects restart site')
    t.equal(await word(home, 'site'), 'blog', safety('the removal leaves the renamed project its data'))
    t.equal(await home.sh('cat site/data/word; ls .'), 'blogsite trial')

    await home.sh('cp -a site twin')
    await home.must('deploy ~/twin --adopt n1')
    await home.must('projects remove site --volumes --yes')
    t.equal(
      await home.sh('cat twin/data/word'),
      'blog',
      safety('data that a hidden link leads to are spared'),
    )
  })
})

t.test('an adopted folder is moved, copied and replaced', async (t) => {
  await withHome(1, async (home) => {
    home.compose('apps/wiki', './data:/a')
    await home.sh('mkdir apps/wiki/data; echo one >apps/wiki/data/word')
    await home.must('deploy ~/apps/wiki')

    await home.sh('mv apps stacks')
    t.match(
      await home.said('deploy ~/stacks/wiki'),
      /is now "~\/stacks\/wiki", and the project follows it/,
      'the project follows the move',
    )
    await home.must('projects restart wiki')
    t.equal(await word(home, 'wiki'), 'one\n', safety('it runs on the moved data'))
    await store(home, 'wiki', 'two')
    t.equal(await home.sh('cat stacks/wiki/data/word; ls .'), 'twostacks')
    t.notMatch(await home.must('projects data wiki'), /apps/)
    t.match(await home.must('deploy ~/stacks/wiki'), /Nothing has changed/)

    await home.must('projects stop wiki')
    await home.sh('mkdir disk; cp -a stacks/wiki disk; rm -r stacks')
    t.match(await home.said('deploy ~/disk/wiki'), /is another folder.*is accepted: .*--adopt n1.*exit 1$/)
    await home.must('deploy ~/disk/wiki --adopt n1')
    t.equal(await word(home, 'wiki'), 'two')

    await home.must('projects stop wiki')
    await home.sh('cd disk/wiki; cp -a data saved; rm -r data; mv saved data')
    await home.must('projects start wiki --detach')
    await shows(home.n1, 'projects wiki', /is not the folder on which the project last ran/)
    // The command is refused while the host is looking at its data again.
    await until(() => home.must('projects move wiki n1 --existing --yes'))
    t.equal(await word(home, 'wiki'), 'two', 'the user accepts a folder that was copied back')
  })
})

t.test('the folder of a project with a standby is moved', async (t) => {
  await withHome(2, async (home) => {
    const [, n2] = home.servers
    home.compose('shop', './pg15:/a', 'db:/db')
    await home.sh('mkdir shop/pg15; echo one >shop/pg15/word')
    await home.must(`deploy ~/shop ${WITH_STANDBY}`)
    await home.prints('mountpoint -q shop/pg15 && echo mounted', 'mounted')
    await home.prints('docker volume ls -q', 'shop_db', n2)
    await t.rejects(
      home.sh('docker pull --quiet app:1; docker run --rm -v shop_db:/db app:1 app exit 0', n2),
      /shop-has-its-data-on-n1/,
      'the standby blocks the name of the volume',
    )

    await systemctl(home.n1, 'stop')
    await home.sh('umount shop/pg15; docker pull --quiet app:1')
    const HostConfig = { Binds: ['/home/ann/shop/pg15:/a:ro'], RestartPolicy: { Name: 'always' } }
    await dockerOf(home.n1.host).ask('POST /containers/create?name=reader', { Image: APP, HostConfig })
    await dockerOf(home.n1.host).ask('POST /containers/reader/start')
    await systemctl(home.n1, 'start')
    await home.prints('docker exec reader app read /a/word', 'one')
    await home.sh('docker rm -f reader')

    home.compose('shop', './pg15:/a', 'db:/db', 'more:/more')
    await home.sh('mv shop store')
    t.match(await home.said('deploy ~/store'), /in the pool of a standby.*--name shop.*exit 1$/)
    t.match(await home.must('deploy ~/store --name shop'), /the project follows it/)
    await store(home, 'shop', 'two')
    await home.must('projects rollback shop --with-data --yes')
    await home.prints('mountpoint -q store/pg15; cat store/pg15/word', 'one')

    await home.sh('mv store outlet; echo three >outlet/pg15/word')
    await home.must('projects move shop n2 --yes')
    t.equal(await word(home, 'shop'), 'three\n', 'a blocker gives way to the data')
    await t.resolves(
      home.prints('cat outlet/pg15/word', 'No such file'),
      safety('a name that was moved without a deploy shows no stale data'),
    )
    t.equal(await home.sh('ls .'), 'outlet', 'the old paths stay free')
  })
})

t.test('the data of a project with a standby are reorganised', async (t) => {
  await withHome(2, async (home) => {
    const [, n2] = home.servers
    home.compose('wiki', './pg15:/a', 'db:/db')
    await home.must(`deploy ~/wiki ${WITH_STANDBY}`)
    await store(home, 'wiki', 'one ')
    await home.prints('docker volume ls -q', 'wiki_db', n2)
    await home.must('projects remove wiki --yes')
    await home.prints('docker volume ls -q | grep -E wiki_db || echo free', 'free', n2)

    home.compose('wiki', './pg16:/a', 'db:/db')
    await home.sh('cp -a wiki/pg15 wiki/pg16')
    const refusal = await home.said('deploy ~/wiki')
    t.match(refusal, /is only a link to other data.*exit 1$/)
    await copyAsTold(home, refusal)
    await home.sh('echo two >>wiki/pg16/word')
    t.match(await home.said('deploy ~/wiki'), /is new to the pool, and is copied into it.*exit 0$/)
    t.equal(await word(home, 'wiki'), 'one two\n', safety('it starts on the reorganised data'))
    await store(home, 'wiki', 'three')
    await home.prints('cat wiki/pg16/word', 'three')
  })
})
