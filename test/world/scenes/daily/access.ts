/* Who may deploy, with access control and without. */

import t from 'tap'
import { safety } from '../../../safety.ts'
import { said, shows } from '../../operator.ts'
import { app } from '../../project.ts'
import { labelled, TRAEFIK_FILE, withSite } from '../routes/site.ts'

const FILE = {
  services: { web: app(1, { secrets: ['password'] }) },
  secrets: { password: { external: true } },
}
/** A user who does not use sudo. */
const ORDINARY = { user: { uid: 1000, gid: 1000 }, cwd: '/srv', env: { HOME: '/srv' } }

t.test(
  'an ordinary user gets no way to root, and a token deploys only with the right for projects',
  async (t) => {
    await withSite(1, async (site) => {
      const [n1] = site.servers
      const asUser = (words: string): Promise<string> => said(n1, words, ORDINARY)
      site.write(FILE)
      n1.host.writeFile('/srv/value', 'one')
      n1.host.makeFolder('/srv').mode = 0o777
      await n1.must('secrets set password --file /srv/value')
      await site.deploy(FILE)
      t.match(await asUser('projects shop'), /exit 0$/)
      for (const words of [
        'deploy ./shop',
        'projects logs shop',
        'projects remove shop',
        'secrets set password --file value',
        'access token create --policy builtin/projects',
        'access enable --force',
        'keyring install --generate own.key',
        'settings set kv.keys_max 100000',
      ])
        t.match(await asUser(words), /Permission denied.*with sudo/, safety(`without sudo: ${words}`))
      t.match(await asUser('invite'), /(root|sudo).*exit [^0]/)
      if (!t.passing()) return

      await n1.must('access enable --force')
      n1.host.writeFile('/srv/ops.hcl', 'operator = "write"\nkey_prefix "" { policy = "write" }\n')
      await n1.must('access policy create ops --rules /srv/ops.hcl')
      for (const [name, policies] of [
        ['ops', 'ops --policy builtin/global-read-only'],
        ['ci', 'builtin/projects'],
      ])
        n1.host.writeFile(`/srv/${name}.token`, await n1.must(`access token create --policy ${policies}`))
      for (const words of ['secrets set password --file value', 'deploy ./shop', 'projects logs shop']) {
        t.match(await asUser(`${words} --token-file ops.token`), /lacks permission 'project:/, safety(words))
        t.match(await asUser(`${words} --token-file ci.token`), /exit 0$/)
      }
    })
  },
)

t.test('`access enable` warns of a Traefik without a token, which is then a finding', async (t) => {
  await withSite(1, async (site) => {
    const [n1] = site.servers
    await site.deploy({ services: { web: labelled('shop', ['routers.shop.rule=Host(`shop.test`)']) } })
    n1.host.writeFile(TRAEFIK_FILE, n1.host.readFile(TRAEFIK_FILE).replace('Authorization', 'X-Unused'))
    await n1.host.must(['docker', 'restart', 'constellation-traefik'])
    await site.untilAnswers({ 'shop.test/': '200 shop' })
    t.match(await said(n1, 'access enable'), /polls n1 without a token/, 'it warns')
    await shows(n1, 'status --json', /traefik-refused/)
  })
})
