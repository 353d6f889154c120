/* WordPress has no health check, and keeps running without its database. Only its domain tells that an update has broken it. */

import assert from 'node:assert/strict'
import type { ProjectDetail } from '../../../agent/features/projects/api/answers.ts'
import { BLOG, WORDPRESS_COMPOSE, WordPressAuthor } from '../backups/wordpress.ts'
import { api } from '../contenders/constellation.ts'
import { makeImages } from '../machines/images.ts'
import type { ProjectSite } from '../projects/site.ts'
import { eventually, type Scene } from '../scenes.ts'

const DEPLOY_MS = 600_000
const WRONG_HOST = WORDPRESS_COMPOSE.replace('DB_HOST: db', 'DB_HOST: mysql')
const FAULT = `http://${BLOG}/ (still )?answers 500 \\("Error establishing a database connection"\\)`
const LOGIN = 'traefik.http.middlewares.staff.basicauth.users: "ann:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g="'

/** Set by the first scene. */
let author: WordPressAuthor

export const FAILING_ROUTE: readonly Scene<ProjectSite>[] = [
  { what: 'WordPress runs without a health check, and gets a post', play: install },
  { what: 'a wrong database host goes back by itself, and the output says why', play: goBack },
  { what: 'with route_rollback: false it stays as a failed version, until a rollback', play: stay },
  { what: 'behind a password it goes back too, and the route stays closed', play: goBackBehindLogin },
]

async function install(site: ProjectSite): Promise<void> {
  const [n1] = site.lab.hosts
  await makeImages(n1, 'wordpress', 'mariadb')
  const { code, out } = await deploy(site, WORDPRESS_COMPOSE)
  assert.equal(code, 0, out)
  author = new WordPressAuthor(n1)
  await author.install()
  await author.write()
}

async function goBack(site: ProjectSite): Promise<void> {
  const { code, out } = await deploy(site, WRONG_HOST, 'healthy_within: 30s')
  assert.equal(code, 1, out)
  assert.match(out, /wordpress: environment.WORDPRESS_DB_HOST has changed/)
  assert.match(out, new RegExp(`^${FAULT}; unless it answers within 30s, version 2 is rolled back$`, 'm'))
  assert.match(out, /^The last lines of "wordpress" on n1:$/m)
  assert.match(
    out,
    new RegExp(`^Version 2 failed: after 30s, ${FAULT}; version 1 runs again, and answers$`, 'm'),
  )
  await author.verify()
  assert.match(await site.command('projects history blog'), /^1 .* current\n2 .* failed: after 30s/m)
  assert.deepEqual(await failedVersions(site), [2])
}

async function stay(site: ProjectSite): Promise<void> {
  const { code, out } = await deploy(site, WRONG_HOST, 'healthy_within: 30s, route_rollback: false')
  assert.equal(code, 1, out)
  assert.match(
    out,
    /^Version 3 failed: .*not rolled back, because route_rollback is false\nVersion 3 still runs/m,
  )
  const [, n2] = site.lab.hosts
  assert.match(await site.command('projects history blog'), /^3 .* current, failed: /m)
  await eventually('another host calls it down', async () =>
    assert.match(await site.command('projects', n2), /^blog +down /m),
  )
  assert.match(await site.command('projects rollback blog'), /^Version 4: rollback to 1\n.*^Done/ms)
  await author.verify()
  assert.deepEqual(await failedVersions(site), [2, 3])
}

async function goBackBehindLogin(site: ProjectSite): Promise<void> {
  const guarded = (compose: string): string =>
    compose.replace('    restart: always\n', `$&    labels: { ${LOGIN} }\n`)
  const settings = 'healthy_within: 30s, middlewares: [staff]'
  const good = await deploy(site, guarded(WORDPRESS_COMPOSE), settings)
  assert.equal(good.code, 0, good.out)
  const { code, out } = await deploy(site, guarded(WRONG_HOST), settings)
  assert.equal(code, 1, out)
  assert.match(
    out,
    new RegExp(
      `^Version 6 failed: after 30s, ${FAULT} behind its middlewares; version 5 runs again, and answers$`,
      'm',
    ),
  )
  const visit = `curl -s -o /dev/null -w '%{http_code}' -H 'Host: ${BLOG}' http://127.0.0.1/`
  assert.equal((await site.lab.hosts[0].must(visit)).trim(), '401')
}

async function deploy(
  site: ProjectSite,
  compose: string,
  settings = '',
): Promise<{ code: number | null; out: string }> {
  await site.write('blog', {
    'compose.yaml': compose,
    '.env': 'DB_PASSWORD=secret\n',
    'compose.override.yaml': `x-constellation: { deploy: { on: n1, domains: ["${BLOG}=wordpress:80"], ${settings} } }\n`,
  })
  const { code, out } = await site.lab.hosts[0].run(
    'cd /home/admin; constellation deploy ./blog --yes 2>&1',
    '',
    DEPLOY_MS,
  )
  site.options.tell(`constellation deploy ./blog\n${out}`)
  return { code, out }
}

async function failedVersions({ lab }: ProjectSite): Promise<readonly number[]> {
  const { history } = await api<ProjectDetail>(lab.hosts[0], 'projects/blog')
  return history.flatMap(({ number, hasFailed }) => (hasFailed ? number : []))
}
