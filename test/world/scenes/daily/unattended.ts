/* Versions that the cluster deploys by itself: the revisions of a followed source, and newer images. Nobody is there to confirm a loss. */

import t from 'tap'
import { safety } from '../../../safety.ts'
import { said, shows } from '../../operator.ts'
import { APPLICATION } from '../../programs/application.ts'
import { registryOf } from '../../programs/docker/registry.ts'
import { app, Project } from '../../project.ts'
import { whileVisiting } from '../../visitor.ts'
import { labelled, userWith, withSite } from '../routes/site.ts'

const RARELY = { everyMs: 1000 }
const CLOSED = safety('no request gets in without the password')
const FORMER = safety('no request gets in with the former password')

const routerOf = (name: string): string[] => [`routers.${name}.rule=Host(\`${name}.test\`)`]
const guardedBy = (name: string, password: string): string[] => [
  ...routerOf(name),
  `routers.${name}.middlewares=${name}-login`,
  `middlewares.${name}-login.basicauth.users=${userWith(password)}`,
]

t.test('no revision of a followed source takes a login away', async (t) => {
  await withSite(1, async (site) => {
    const [n1] = site.servers
    const projects = ['news', 'wiki'].map((name) => new Project([n1], name))
    const [news] = projects
    /** `news` has its login in labels, and `wiki` in its settings. Each revision changes both. */
    const push = async (page: string, labels: readonly string[], settings: object): Promise<void> => {
      const files = {
        news: { services: { web: labels.length > 0 ? labelled(page, labels) : app(page) } },
        wiki: {
          services: { web: app(page, { ports: ['8083:80'] }) },
          'x-constellation': { deploy: { domains: 'pages.test', ...settings } },
        },
      }
      for (const [name, file] of Object.entries(files))
        n1.host.writeFile(`/root/infra/${name}/compose.yaml`, JSON.stringify(file))
      await n1.must('files push infra /root/infra')
    }
    const pushOpen = () => push('open', routerOf('news'), {})
    const pushGuarded = (page: string, password = 'sesame') =>
      push(page, guardedBy('news', password), { middlewares: 'readers', unpublish: true })
    const stand = async (...states: string[]): Promise<void> => {
      for (const [at, project] of projects.entries())
        await project.until(({ follows }) => follows?.state === (states[at] ?? states[0]))
    }
    const serve = async (page: string, password = 'sesame'): Promise<void> => {
      await site.untilAnswers({
        [`ann:${password}@news.test/`]: `200 ${page}`,
        'ann:sesame@pages.test/': `200 ${page}`,
      })
      await stand('current')
    }
    /** The version that runs has no guards. A login of its own labels is undefined then, and one of the cluster is not. */
    const areKept = () =>
      site.untilAnswers({ 'ann:sesame@pages.test/': '200 open', 'ann:sesame@news.test/': '503' })
    const refuseOpen = async (): Promise<void> => {
      await pushOpen()
      await shows(n1, 'projects news', /news.test loses the middleware "news-login"/)
      await shows(n1, 'projects wiki', /pages.test loses the middleware "readers"/)
      await stand('refused')
    }
    const open = { 'news.test/': '200 open', 'pages.test/': '200 open', 'host:8083/': '200 open' }
    await site.setLogin('readers', 'sesame')
    await pushOpen()
    for (const { name } of projects) await n1.must(`deploy --from infra ${name}`)
    await site.untilAnswers(open)

    await pushGuarded('crashing')
    await serve('crashing')
    const work = async (): Promise<void> => {
      for (const project of projects) await project.ask('web', 'POST /exit/3')
      await stand('failed')
      await areKept()
      t.match(await said(n1, 'doctor'), /route-closed/)
      await refuseOpen()
      await areKept()
      await pushGuarded('mended')
      await serve('mended')

      await pushGuarded('mended', 'simsim')
      await serve('mended', 'simsim')
      const goBack = async (): Promise<void> => {
        await news.ask('web', 'POST /exit/3')
        await stand('failed', 'current')
        await n1.must('files rollback infra')
        await stand('refused', 'current')
        await site.untilAnswers({ 'ann:simsim@news.test/': '200 mended' })
      }
      t.strictSame((await whileVisiting([n1], ['ann:sesame@news.test/'], goBack, RARELY)).pages, [], FORMER)

      for (const { name } of projects) await n1.run(`projects rollback ${name} 1 --yes`)
      await areKept()
      // One revision removes all labels, and the next brings the route back without its login.
      await push('unrouted', [], { middlewares: 'readers' })
      await shows(n1, 'projects wiki', /is published again/)
      await stand('current', 'refused')
      await refuseOpen()
    }
    t.strictSame((await whileVisiting([n1], Object.keys(open), work, RARELY)).pages, [], CLOSED)
    for (const { name } of projects) await n1.must(`deploy --from infra ${name} --yes`)
    await site.untilAnswers(open)
  })
})

t.test('an automatic update keeps the guards, also if it fails or follows a rollback', async (t) => {
  await withSite(1, async (site, world) => {
    const [n1] = site.servers
    const publish = (mark: string) => {
      const Cmd = mark.startsWith('bad') ? ['app', 'exit', '3'] : APPLICATION.config.Cmd
      registryOf(world).push('feed:1', {
        ...APPLICATION,
        config: { ...APPLICATION.config, Cmd, Env: [`MARK=${mark}`] },
      })
    }
    const fileOf = (labels: readonly string[]) => ({
      services: {
        web: { image: 'feed:1', labels: labelled('', labels).labels },
        api: { image: 'feed:1', ports: ['8084:80'] },
      },
    })
    const update = async (mark: string, version: number, result: string): Promise<void> => {
      publish(mark)
      t.match(await said(n1, 'projects outdated shop --check'), /newer image/)
      await site.until(({ outcomes }) => outcomes.find(({ of }) => of === version)?.result === result)
    }
    const answer = (feed: string, api: string) =>
      site.untilAnswers({ 'ann:sesame@feed.test/': feed, 'ann:sesame@api.test/': api })
    const open = { 'feed.test/': '200 first', 'api.test/': '200 first', 'host:8084/': '200 first' }
    await site.setLogin('subscribers', 'sesame')
    publish('first')
    await site.deploy(
      fileOf(routerOf('feed')),
      '--domain api.test=api:80 --no-unpublish --auto-update 00:00-24:00',
    )
    await site.untilAnswers(open)
    await site.deploy(fileOf(guardedBy('feed', 'sesame')), '--middleware subscribers --unpublish')
    const work = async (): Promise<void> => {
      await update('bad', 3, 'failed')
      await answer('200 first', '200 first')

      // This deploy also pins the tag anew, so the tag must name a sound image.
      publish('second')
      await site.deploy(fileOf(guardedBy('feed', 'simsim')))
      const goBack = async (): Promise<void> => {
        await n1.must('projects rollback shop 2 --yes')
        await update('third', 6, 'done')
      }
      if (
        !t.strictSame(
          (await whileVisiting([n1], ['ann:sesame@feed.test/'], goBack, RARELY)).pages,
          [],
          FORMER,
        )
      )
        return
      t.equal(await site.answers('ann:simsim@feed.test/'), '200 third')

      t.match(
        await said(n1, 'projects rollback shop 1 --yes'),
        /is closed: feed.test keeps the middleware "feed-login"/,
      )
      await update('good', 8, 'done')
      await answer('503', '200 good')
      await update('bad-again', 9, 'failed')
      await answer('503', '200 good')
    }
    t.strictSame((await whileVisiting([n1], Object.keys(open), work, RARELY)).pages, [], CLOSED)
  })
})
