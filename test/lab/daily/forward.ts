import { equal, match } from 'node:assert/strict'
import { makeImages } from '../machines/images.ts'
import type { ProjectSite } from '../projects/site.ts'
import { eventually, type Scene } from '../scenes.ts'

const COMPOSE = `services:
  cache: { image: "redis:7-alpine", volumes: ["data:/data"], networks: [closed] }
volumes: { data: }
networks: { closed: { internal: true } }
`
const INCREMENT = `timeout 10 bash -c 'exec 3<>/dev/tcp/127.0.0.1/6379; echo incr count >&3; head -n 1 <&3'`

export const FORWARD: readonly Scene<ProjectSite>[] = [
  {
    what: 'a forwarded port follows a move, and the former host gives its logs until the removal',
    async play(site) {
      const [asking, from, to] = site.lab.hosts
      await makeImages(from, 'redis')
      await site.write('store', { 'compose.yaml': COMPOSE })
      await site.command(`deploy ./store --on ${from.name}`)
      await asking.must('systemd-run --unit forward constellation projects forward store cache 6379')
      match(await eventually('the port is open', () => asking.must(INCREMENT)), /^:1$/)
      await site.command(`projects move store ${to.name} --yes`)
      match(await asking.must(INCREMENT), /^:2$/)
      await asking.must('systemctl stop forward')
      await from.must('systemctl restart constellation')
      await site.voters()
      const lines = await site.command("projects logs store --grep 'Ready to accept'")
      match(lines, new RegExp(`${from.name} +cache .*\n.*${to.name} +cache `))
      await site.command('projects remove store --volumes --yes')
      await eventually('the logs are gone', async () =>
        equal(await from.must('ls /var/lib/constellation/project-logs'), ''),
      )
    },
  },
]
