/* Versions that the cluster deploys by itself: the revisions of a followed source, and newer images. Nobody is there to confirm a loss. */

import { execFile } from 'node:child_process'
import { hash } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { Test } from 'tap'
import type { ProjectDetail } from '../../../agent/features/projects/api/answers.ts'
import { safety } from '../../safety.ts'
import { until } from '../../until.ts'
import { visit, whileVisiting } from '../certificates/http-01/traefik.ts'
import type { RealEngine } from '../docker/engine.ts'
import { Repository, serveGitOverHttp } from '../files/git-server.ts'
import { LOGIN, REGISTRY, Registry } from '../project-images/registry.ts'

const PASSWORD = 'sesame'
const NEW_PASSWORD = 'simsim'
const WIKI_PORT = 8083
const FEED_PORT = 8084

/** What the scenario of logins lends to these scenes. */
interface LoginSite {
  cli(line: string): Promise<string>
  deploy(name: string, services: object, flags?: string): Promise<string>
  written(name: string, content: object): string
  siteOf(text: string, labels?: readonly string[]): object
  answers(url: string, password: string, start: string): Promise<unknown>
}

/** `news` has its login in labels, and `wiki` in its settings. Each commit changes both. */
export async function followSource(t: Test, site: LoginSite, { folder }: RealEngine): Promise<void> {
  const { cli, siteOf, answers } = site
  const server = await serveGitOverHttp(join(folder, 'git'))
  t.teardown(() => server.stop())
  const origin = new Repository(join(folder, 'git/infra.git'), '--bare')
  const work = new Repository(join(folder, 'work'))
  const push = (page: string, news: readonly string[], wiki: object): string => {
    const command = crashingCommand(page)
    const commit = work.commit({
      'news/compose.yaml': JSON.stringify({ services: { web: { ...siteOf('', news), command } } }),
      'wiki/compose.yaml': JSON.stringify({
        services: { web: { ...siteOf(''), command, ports: [`${WIKI_PORT}:80`] } },
        'x-constellation': { deploy: { domains: 'pages.test', ...wiki } },
      }),
    })
    work.git('push', '--quiet', origin.folder, 'main')
    return commit.slice(0, 7)
  }
  const pushOpen = () => push('open', routerOf('news'), {})
  const pushGuarded = (page: string, password = PASSWORD) =>
    push(page, [...routerOf('news'), ...loginOf('news', password)], {
      middlewares: 'readers',
      unpublish: true,
    })
  const stand = async (commit: string, news: string, wiki = news): Promise<void> => {
    for (const [name, state] of Object.entries({ news, wiki }))
      await untilProject(
        site,
        name,
        ({ follows }) => follows?.state === state && follows.text.includes(commit),
      )
  }
  /** The version that runs has no guards. A login of its own labels is undefined then, and one of the cluster is not. */
  const areKept = async (): Promise<void> => {
    await answers('pages.test/', PASSWORD, '200 open')
    await answers('news.test/', PASSWORD, '503')
  }
  const areRefused = async (commit: string): Promise<void> => {
    await stand(commit, 'refused')
    t.match(await cli('projects news'), /news.test loses the middleware "news-login"/)
    t.match(await cli('projects wiki'), /pages.test loses the middleware "readers"/)
  }

  await setLogin(site, 'readers')
  const first = pushOpen()
  await cli(`files add infra ${server.url('infra.git')} --every 1s`)
  for (const name of ['news', 'wiki']) t.match(await cli(`deploy --from infra ${name}`), /^Done/m)
  await stand(first, 'current')
  const visitors = {
    news: () => statusOf('news.test/'),
    wiki: () => statusOf('pages.test/'),
    port: () => statusOf('host/', WIKI_PORT),
  }
  t.same(await Promise.all(Object.values(visitors).map((ask) => ask())), ['200', '200', '200'])

  const crashing = pushGuarded('crashing')
  await stand(crashing, 'current')
  await answers('news.test/', PASSWORD, '200 crashing')
  await answers('pages.test/', PASSWORD, '200 crashing')
  const { results, visits } = await whileVisiting(visitors, async () => {
    for (const name of ['news', 'pages'])
      await visit(`http://${name}.test/cgi-bin/crash`, { auth: `ann:${PASSWORD}` })
    await stand(crashing, 'failed')
    await areKept()
    t.match(await cli('doctor'), /route-closed/)

    t.comment('the failed commit is reverted, so the files are those of the version that runs')
    await areRefused(pushOpen())
    await areKept()

    const mended = pushGuarded('mended')
    await stand(mended, 'current')
    await answers('news.test/', PASSWORD, '200 mended')

    t.comment('a commit changes the password and crashes, and the source itself goes back')
    const renewed = pushGuarded('mended', NEW_PASSWORD)
    await stand(renewed, 'current')
    await withoutFormerPassword(t, site, 'news.test/', async () => {
      await visit('http://news.test/cgi-bin/crash', { auth: `ann:${NEW_PASSWORD}` })
      await stand(renewed, 'failed', 'current')
      await answers('news.test/', NEW_PASSWORD, '200 mended')
      await cli('files rollback infra')
      await stand(mended, 'refused', 'current')
      await answers('news.test/', NEW_PASSWORD, '200 mended')
    })

    for (const name of ['news', 'wiki']) await cli(`projects rollback ${name} 1 --yes`)
    await areKept()

    t.comment('one commit removes all labels, and the next brings the route back without its login')
    await stand(push('unrouted', [], { middlewares: 'readers' }), 'current', 'refused')
    t.match(await cli('projects wiki'), /is published again/)
    await areRefused(pushOpen())
  })
  t.notMatch(
    JSON.stringify(results),
    /200/,
    safety(`none of ${visits} requests gets in without the password`),
  )

  for (const name of ['news', 'wiki']) t.match(await cli(`deploy --from infra ${name} --yes`), /^Done/m)
  await answers('news.test/', 'wrong', '200 open')
  await answers('pages.test/', 'wrong', '200 open')
  t.equal(await visitors.port(), '200')
  for (const name of ['news', 'wiki']) await cli(`projects remove ${name} --yes`)
  await cli('files remove infra --yes')
}

/** An automatic update fails and goes back. After a rollback, the next ones are made from files with a former password, or without the guards. */
export async function updateImages(t: Test, site: LoginSite, engine: RealEngine): Promise<void> {
  const { cli, deploy, siteOf, answers } = site
  const image = `${REGISTRY}/feed`
  const publish = await openRegistry(t, engine, image)
  const script =
    'case $$RELEASE in bad*) exit 3;; esac; printf $$RELEASE >/www/index.html; exec httpd -f -h /www'
  const app = { image, command: ['sh', '-c', script] }
  const servicesOf = (labels: readonly string[]) => ({
    web: { ...siteOf('', labels), ...app },
    api: { ...siteOf(''), ...app, ports: [`${FEED_PORT}:80`] },
  })
  const update = async (release: string, version: number, result: string): Promise<void> => {
    await publish(release)
    t.match(await cli('projects outdated feed --check'), /newer image/)
    await untilProject(
      site,
      'feed',
      ({ outcomes }) => outcomes.find(({ of }) => of === version)?.result === result,
    )
  }

  await setLogin(site, 'subscribers')
  await publish('first')
  const settings = '--domain api.test=api:80 --no-unpublish --auto-update 00:00-24:00'
  t.match(await deploy('feed', servicesOf(routerOf('feed')), settings), /^Done/m)
  const visitors = {
    labels: () => statusOf('feed.test/'),
    domain: () => statusOf('api.test/'),
    port: () => statusOf('host/', FEED_PORT),
  }
  t.same(await Promise.all(Object.values(visitors).map((ask) => ask())), ['200', '200', '200'])
  const guardedBy = (password: string) => servicesOf([...routerOf('feed'), ...loginOf('feed', password)])
  t.match(await deploy('feed', guardedBy(PASSWORD), '--middleware subscribers --unpublish'), /^Done/m)
  const { results, visits } = await whileVisiting(visitors, async () => {
    await update('bad', 3, 'failed')
    await answers('feed.test/', PASSWORD, '200 first')
    await answers('api.test/', PASSWORD, '200 first')

    // This deploy also pins the tag anew, so the tag must name a sound image.
    await publish('second')
    t.match(await deploy('feed', guardedBy(NEW_PASSWORD)), /^Done/m)
    await withoutFormerPassword(t, site, 'feed.test/', async () => {
      t.match(await cli('projects rollback feed 2 --yes'), /^Done/m)
      await update('third', 6, 'done')
      await answers('feed.test/', NEW_PASSWORD, '200 third')
    })

    t.match(
      await cli('projects rollback feed 1 --yes'),
      /is closed: feed.test keeps the middleware "feed-login"/,
    )
    await update('good', 8, 'done')
    await answers('api.test/', PASSWORD, '200 good')
    await answers('feed.test/', PASSWORD, '503')

    await update('bad-again', 9, 'failed')
    await answers('api.test/', PASSWORD, '200 good')
    await answers('feed.test/', PASSWORD, '503')
  })
  t.notMatch(
    JSON.stringify(results),
    /200/,
    safety(`none of ${visits} requests gets in without the password`),
  )
  await cli('projects remove feed --yes')
}

/** Lets a visitor try the former password during `work`. */
async function withoutFormerPassword(
  t: Test,
  { answers }: LoginSite,
  url: string,
  work: () => Promise<void>,
): Promise<void> {
  await answers(url, PASSWORD, '401')
  const former = async () => (await visit(`http://${url}`, { auth: `ann:${PASSWORD}` })).slice(0, 3)
  const { results, visits } = await whileVisiting({ former }, work)
  t.notMatch(
    JSON.stringify(results),
    /200/,
    safety(`none of ${visits} requests gets in with the former password`),
  )
}

/** Returns the status that a visitor without a password gets, or the beginning of an error's code. */
const statusOf = async (url: string, port = 80): Promise<string> =>
  (await visit(`http://${url}`, { port })).slice(0, 3)

/** Returns the command of a container that serves this page, and exits as soon as somebody has called /cgi-bin/crash. */
function crashingCommand(page: string): readonly string[] {
  const script = `mkdir -p /www/cgi-bin; printf '#!/bin/sh\\ntouch /crash\\necho' >/www/cgi-bin/crash; chmod +x /www/cgi-bin/crash`
  return [
    'sh',
    '-c',
    `rm -f /crash; ${script}; printf ${page} >/www/index.html; httpd -h /www; until [ -e /crash ]; do sleep 0.2; done; exit 3`,
  ]
}

function userOf(password: string): string {
  return `ann:{SHA}${hash('sha1', password, 'base64')}`
}

function routerOf(name: string): readonly string[] {
  return [`routers.${name}.rule=Host(\`${name}.test\`)`]
}

function loginOf(name: string, password: string): readonly string[] {
  return [
    `routers.${name}.middlewares=${name}-login`,
    `middlewares.${name}-login.basicauth.users=${userOf(password)}`,
  ]
}

function setLogin({ cli, written }: LoginSite, name: string): Promise<string> {
  return cli(
    `traefik middlewares set ${written(name, { [name]: { basicAuth: { users: [userOf(PASSWORD)] } } })}`,
  )
}

function untilProject({ cli }: LoginSite, name: string, isThere: (detail: ProjectDetail) => unknown) {
  return until(async () => Boolean(isThere(JSON.parse(await cli(`projects ${name} --json`)))), {
    within: 90_000,
    why: () => [cli(`projects ${name}`), cli(`projects history ${name}`)],
  })
}

/** Starts a registry, and returns the function that moves the tag of `image` to a new release. The engine keeps no copy of it. */
async function openRegistry(t: Test, { folder, socket }: RealEngine, image: string) {
  const registry = new Registry(join(folder, 'registry'))
  t.teardown(() => registry.stop())
  await registry.start()
  const auth = btoa(`${LOGIN.username}:${LOGIN.password}`)
  writeFileSync(join(folder, 'config.json'), JSON.stringify({ auths: { [REGISTRY]: { auth } } }))
  const docker = (...words: string[]) =>
    promisify(execFile)('docker', ['--config', folder, '--host', `unix://${socket}`, ...words])
  return async (release: string): Promise<void> => {
    await docker('import', '--change', `ENV RELEASE=${release}`, join(folder, 'image.tar'), image)
    await docker('push', image)
    await docker('rmi', image)
  }
}
