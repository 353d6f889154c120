/* A user writes into old data, and removes a project whose pool has her own files. */

import t from 'tap'
import { httpRequest } from '../../../../runtime/http-request.ts'
import { safety } from '../../../safety.ts'
import { until } from '../../../until.ts'
import { withHome } from './home.ts'

t.test('only what a move has copied, and nobody has changed, is deleted as replaced', async (t) => {
  await withHome(2, async (home) => {
    home.compose('blog', 'db:/db', './data:/data')
    await home.sh('mkdir blog/data; echo first >blog/data/post')
    await home.must('deploy ~/blog --on n1')
    await home.project('blog').store('app', '/db/rows', 'row')
    await home.must('projects move blog n2')
    t.strictSame(await home.states('blog'), [
      'n1 folder:data replaced',
      'n1 volume:db replaced',
      'n2 folder:data live',
      'n2 volume:db live',
    ])
    const places = await home.places('blog')
    const { id, place } = places.find(({ node, key }) => node === 'n1' && key === 'folder:data')
    await home.sh(`echo later >${place.path}/post; rm blog/data; mkdir blog/data; echo mine >blog/data/draft`)
    const { status } = await home.n1.host.call(() =>
      httpRequest(`http://agent/api/v1/projects/blog/data/${id}?state=replaced`, {
        ...{ method: 'DELETE', bytesMax: 1 << 20 },
        connection: { socketPath: '/run/constellation/agent.sock' },
      }),
    )
    t.equal(status, 422, safety('a write between the listing and the deletion keeps the place'))
    const deletion = await home.said('projects data blog --delete replaced --yes')
    t.match(deletion, /Deleted the volume "blog_db_replaced_/)
    t.match(deletion, RegExp(`changed since it was copied .* it has "post" .*data blog --delete ${id}`))
    t.match(deletion, /under a name that the project had left .*it has "draft"/)
    t.equal(await home.sh(`cat ${place.path}/post; cat blog/data/draft`), 'later mine', safety('both stay'))
    t.match(await home.said(`projects data blog --delete ${id}`), /"post" .*may be the only copy.*exit 64$/)
    await home.must(`projects data blog --delete ${id} --yes`)
    t.equal(await home.sh('ls blog'), 'compose.yaml data')

    home.compose('cop', 'db:/db')
    await home.must('deploy ~/cop --on n1,n2')
    const cop = home.project('cop')
    await cop.store(cop.instance('app', home.servers[1]), '/db/only-here', 'own')
    await home.must('deploy ~/cop --on n1')
    await home.must('projects move cop n2')
    t.match(await home.said('projects data cop --delete replaced --yes'), /Keeps: n2 .*it has "only-here"/)
    t.strictSame(
      await home.states('cop'),
      ['n1 volume:db trash', 'n2 volume:db live', 'n2 volume:db other'],
      safety('the own data of a former copy are no old copy'),
    )
  })
})

t.test('a removal gives back the folder and the paths of the user', async (t) => {
  await withHome(2, async (home) => {
    const own = home.project('own')
    const paths = ['/a/note', '/media/film', '/db/rows']
    const intoPool = 'deploy ~/own --standby --takeover manual --standby-include ~/media'
    const states = async (pattern: RegExp) => (await home.states('own')).filter((each) => pattern.test(each))
    home.compose('own', '.:/a', 'db:/db', '~/media:/media')
    await home.sh('mkdir media; echo before >media/film')
    await home.must('deploy ~/own --on n1')
    await home.must(intoPool)
    t.strictSame(await states(/^(?!.*pool)/), [
      'n1 folder:. replaced',
      'n1 path:~/media replaced',
      'n1 volume:db replaced',
    ])
    for (const path of paths) await own.store('app', path, 'pooled ')
    t.match(
      await home.said('projects remove own --volumes'),
      /n1 pool own\..* with the volume "own_db" but first gives back "~\/own", "~\/media".*exit 64$/,
    )
    t.match(await home.said('projects remove own --volumes --yes'), /Kept: n1 ~\/own copied out of the pool/)
    t.equal(
      await home.sh('cat own/note; cat media/film'),
      'pooled pooled',
      safety('they have the last writes'),
    )
    t.equal(await home.sh('ls own; docker volume ls -q --filter name=own_'), 'compose.yaml note')
    t.strictSame(await states(/pool|live/), [
      'n1 folder:. live',
      'n1 path:~/media live',
      'n1 pool trash',
      'n2 pool trash',
    ])
    const pool = (await home.places('own')).find(({ key, trashed }) => key === 'pool' && trashed?.wasLive)
    await home.must(`projects data own --recover ${pool?.id}`)
    await home.must(intoPool)
    for (const path of paths) t.equal(await own.load('app', path), 'pooled ')
    t.match(await home.said('deploy ~/own --no-standby'), /with all snapshots of .*the volume "db".*exit 0$/)
    await until(async () => (await home.places('own')).every(({ place }) => !('pool' in place)))
  })
})

t.test('a removed project that had moved away and back continues with its data', async (t) => {
  await withHome(2, async (home) => {
    const blog = home.project('blog')
    home.compose('blog', 'db:/db', '/unnamed')
    await home.must('deploy ~/blog --on n1')
    for (const host of ['n2', 'n1']) {
      await home.must(`projects move blog ${host}`)
      for (const path of ['/db/rows', '/unnamed/rows']) await blog.store('app', path, host)
    }
    await home.must('projects remove blog')
    if (!t.match(await home.said('deploy ~/blog'), /exit 0$/)) return
    for (const path of ['/db/rows', '/unnamed/rows'])
      t.equal(await blog.load('app', path), 'n1', safety('the data are the newest'))
  })
})
