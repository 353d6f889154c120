/* A site that mounts and follows a pushed folder, under the visitor. */
import { SITE } from '../lab.ts'
import { eventually, type Scene } from '../scenes.ts'
import type { ProjectSite } from './site.ts'
import { ROUTE, unnoticed } from './visited.ts'

const NAME = 'pages'
/** Its workers are not root, and the visitor also sends POST. */
const NGINX_CONF = `error_log stderr; events {} http { access_log off; server {
  listen 80; root /srv/current; location / { try_files /index.html =404; error_page 405 =200 /; } } }`

/** Pushes a site with this page. Each `release` needs new containers. */
async function push(site: ProjectSite, page: string, release: number): Promise<void> {
  const volumes = ['./nginx.conf:/etc/nginx/nginx.conf:ro', 'site:/srv:ro']
  const web = { image: 'nginx', labels: ROUTE, volumes, environment: { RELEASE: release } }
  const compose = { services: { web }, volumes: { site: {} }, 'x-constellation': { files: { site: NAME } } }
  await site.write(NAME, {
    'compose.yaml': JSON.stringify(compose),
    'nginx.conf': NGINX_CONF,
    'index.html': page,
  })
  await site.command(`files push ${NAME} ./${NAME}`)
}

function answers({ lab }: ProjectSite, page: string): Promise<void> {
  const [host] = lab.hosts
  return eventually(`both copies answer "${page}"`, async () => {
    const out = await host.must(`curl -sf -H 'Host: ${SITE}' 'http://${host.address}/[1-4]'`)
    if (out !== page.repeat(4)) throw new Error(out)
  })
}

export const SOURCES: readonly Scene<ProjectSite>[] = [
  {
    what: 'a pushed page reaches the running containers, and the visitor loses nothing',
    async play(site) {
      await push(site, 'one', 1)
      await site.command(`deploy --from ${NAME} --copies 2`)
      await answers(site, 'one')
      const before = JSON.stringify(await site.running(NAME))
      await unnoticed(site, async () => {
        for (const page of ['two', 'three', 'four']) {
          await push(site, page, 1)
          await answers(site, page)
        }
      })
      if (JSON.stringify(await site.running(NAME)) !== before) throw new Error('containers were replaced')
    },
  },
  {
    what: 'a pushed Compose file is deployed, and the folders go with the project',
    async play(site) {
      await unnoticed(site, async () => {
        await push(site, 'five', 2)
        await eventually('version 2 runs', async () => {
          const history = await site.command(`projects history ${NAME}`)
          if (!/^2 .* revision \w+ of pages +current$/m.test(history)) throw new Error(history)
        })
      })
      await answers(site, 'five')
      await site.well()
      await site.command(`projects remove ${NAME}`)
      await eventually('no folder is left', () =>
        site.lab.onAll('test -z "$(ls -A /var/lib/constellation/mounts)"'),
      )
      await site.command(`files remove ${NAME} --yes`)
    },
  },
]
