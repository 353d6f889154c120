// @long
/* What a plan must see, say or keep to itself. */

import t from 'tap'
import { safety } from '../../../safety.ts'
import { Server } from '../../cluster.ts'
import { onTerminal, said } from '../../operator.ts'
import { APPLICATION } from '../../programs/application.ts'
import { registryOf } from '../../programs/docker/registry.ts'
import { app, type ComposeFile } from '../../project.ts'
import { labelled, withSite } from './site.ts'

const SECRET = 'x7Kp2mQ9w4Zr8Lt1'

t.test('a plan refuses what would not start, accepts unchanged files, and quotes no secret', async (t) => {
  await withSite(1, async (site, world) => {
    const [n1] = site.servers
    const plan = (compose: ComposeFile, files = {}): Promise<string> => {
      site.write(compose, files)
      return said(n1, 'deploy /srv/shop --dry-run --verbose')
    }
    registryOf(world).push('bare:latest', { ...APPLICATION, config: { Cmd: ['app', 'serve'] } })
    const web = { ...labelled('one', ['services.web.loadbalancer.server.port=80']), image: 'bare' }
    await site.deploy({ services: { web } }, '--domain shop.test')
    t.match(await plan({ services: { web } }), /exit 0$/, 'the port of a domain may come from a label')

    await n1.host.must(['sh', '-ec', 'mkdir -p /srv/desk /srv/real/db; ln -s /srv/real /srv/desk/volumes'])
    const [editor, db] = ['/srv/desk:/desk', '/srv/desk/volumes/db:/db'].map((mount) =>
      app(1, { volumes: [mount] }),
    )
    t.match(
      await plan({ services: { web, editor, db } }),
      /is a symbolic link.*exit 1$/,
      'a link between two mounts is refused',
    )

    const backup = { to: '/srv/backups', password_secret: `\${PASSWORD}` }
    const refusal = await plan(
      { services: { web }, 'x-constellation': { deploy: { backup } } },
      { '.env': `PASSWORD=${SECRET}` },
    )
    t.match(refusal, /exit 1$/)
    const misplaced = await plan({ services: { web: { ...web, environment: [`\${PASSWORD}`] } } })
    t.notMatch(refusal + misplaced, SECRET, safety('a refusal has no secret'))

    const twice = await plan({ services: { web, other: { image: 'docker.io/library/bare:latest' } } })
    t.notMatch(twice, 'library/bare', 'two spellings are one image')

    const networks = {
      default: { driver_opts: { 'com.docker.network.bridge.host_binding_ipv4': '127.0.0.1' } },
    }
    const bound = await plan({ services: { web, db: app(1, { ports: ['5432:5432'] }) }, networks })
    t.match(bound, /5432.*127\.0\.0\.1/, 'a plan knows the address that a network gives its ports')

    await n1.must('projects stop shop')
    site.write({ services: { web } })
    await onTerminal(n1, 'deploy /srv/shop', ['n'])
    t.strictSame(site.running(), [], 'a deploy asks before it starts a stopped project')

    const other = new Server(world, 'other')
    const [token] = /cstjoin\S+/.exec(await other.must('init --no-access'))
    t.match(
      await said(n1, `join ${token}`),
      /with the projects shop.*exit 1$/,
      'a join leaves no project behind',
    )

    const guard = labelled('two', ['routers.admin.rule=Host(`shop.test`) && Path(`/admin`)'])
    await site.deploy({ services: { web, guard } })
    await n1.must('access policy create colleague --rules -', {
      input: 'project "shop" { policy = "operate" }',
    })
    const env = { CONSTELLATION_HTTP_TOKEN: (await n1.must('access token create --policy colleague')).trim() }
    await n1.must('access enable --force')
    t.match(
      await n1.run('projects rollback shop --yes --detach', { env }),
      { err: /lacks the service "guard"/ },
      'whoever only operates rolls no labels away',
    )
  })
})
