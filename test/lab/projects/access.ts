/* Who may deploy on hosts that were installed from the package, with access control and without. */
import { asAdmin } from '../lab.ts'
import type { Scene } from '../scenes.ts'
import type { ProjectSite } from './site.ts'

const COMPOSE = `services:
  web:
    image: nginx
    secrets: [password]
secrets: { password: { external: true } }
`

/** Types a command as `admin`, who does not use sudo unless it says so. @throws Error unless it fails with such words */
async function refused(site: ProjectSite, command: string, words: RegExp): Promise<void> {
  const said = await asAdmin(site.lab.hosts[0], `! ${command} 2>&1`)
  if (!words.test(said)) throw new Error(`\`${command}\` says: ${said}`)
}

export const ACCESS: readonly Scene<ProjectSite>[] = [
  {
    what: 'a token deploys only with the right for projects',
    async play(site) {
      const [host] = site.lab.hosts
      await site.write('vault', { 'compose.yaml': COMPOSE })
      await site.write('.', {
        'ops.hcl': 'operator = "write"\nkey_prefix "" { policy = "write" }\n',
        value: 'one',
      })
      await site.command('access policy create ops --rules ops.hcl')
      await site.command('access token create --policy ops --policy builtin/global-read-only >ops.token')
      await site.command('access token create --policy builtin/projects >ci.token')
      for (const words of ['deploy ./vault', 'projects', 'secrets set password --file value'])
        await refused(site, `constellation ${words} --token-file ops.token`, /lacks permission 'project:/)
      await refused(
        site,
        'constellation deploy ./vault --token-file ci.token',
        /the secret "password" is not set/,
      )
      for (const words of ['secrets set password --file value', 'deploy ./vault', 'projects logs vault'])
        await asAdmin(host, `constellation ${words} --token-file ci.token`)
    },
  },
  {
    what: 'without access control sudo deploys, and an ordinary user gets no way to root',
    async play(site) {
      await site.command('access disable')
      try {
        await asAdmin(site.lab.hosts[0], 'constellation projects vault')
        for (const words of [
          'deploy ./vault',
          'projects logs vault',
          'projects remove vault',
          'secrets set password --file value',
          'access token create --policy builtin/projects',
          'access enable --force',
          'keyring install --generate own.key',
          'settings set kv.keys_max 100000',
        ])
          await refused(site, `constellation ${words}`, /Permission denied.*with sudo/)
        await refused(site, 'constellation invite', /root|sudo/)
        const before = JSON.stringify(await site.running('vault'))
        await site.write('.', { value: 'two' })
        await site.command('secrets set password --file value')
        if (JSON.stringify(await site.running('vault')) === before)
          throw new Error('the new secret has replaced no container')
        await site.command('deploy ./vault --copies 2')
        await site.command('projects logs vault')
      } finally {
        await site.command('access enable --force')
      }
    },
  },
]
