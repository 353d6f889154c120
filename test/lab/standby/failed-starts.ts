/* A standby that could not start its project, and starts that fail all the same. */
import type { Host } from '../../real/hosts/host.ts'
import { makeImages } from '../machines/images.ts'
import type { ProjectSite } from '../projects/site.ts'
import { eventually, type Scene } from '../scenes.ts'
import { Application } from './application.ts'

/**
 * It logs each start in its data, and ends if the host has the file /run/fragile/NAME, if its data have the file `bad`, or if the host
 * has /run/fragile/strict and that log lacks the word `later`.
 */
const composeOf = (name: string, port: number, release = 1): string => `services:
  app:
    image: own:1
    environment: { RELEASE: "${release}" }
    command: [ sh, -c, "cat /host/id >>/data/starts; test ! -e /host/${name} -a ! -e /data/bad || exit 1; test ! -e /host/strict || grep -q later /data/starts || exit 1; trap exit TERM; sleep 1d & wait" ]
    restart: "no"
    cap_add: [ NET_ADMIN ]
    ports: [ "${port}:80" ]
    volumes: [ "data:/data", "/run/fragile:/host:ro" ]
volumes:
  data:
`

async function deploy(site: ProjectSite, name: string, compose: string, flags = ''): Promise<void> {
  const [n1] = site.lab.hosts
  await site.write(name, { 'compose.yaml': compose }, n1)
  await site.command(`deploy ./${name} ${flags}`, n1)
}

/** Runs a command that must exit with 1, and print what the pattern says. */
async function fails(site: ProjectSite, words: string, pattern: RegExp): Promise<void> {
  const { out, err } = await site.lab.hosts[0].run(`constellation ${words} 2>&1 || echo "exit $?"`)
  site.options.tell(`$ constellation ${words}\n${out}${err}`)
  if (!pattern.test(out) || !/exit 1\s*$/.test(out)) throw new Error(`"${words}" has printed: ${out}${err}`)
}

async function requireStarts(app: Application, host: Host, expected: RegExp): Promise<void> {
  await eventually(`${app.name} runs on ${host.name} with the right data`, async () => {
    const starts = await app.exec('app', 'xargs </data/starts')
    if (app.watch.hosts[0] !== host || !expected.test(starts)) throw new Error(starts)
  })
}

export const UNFIT: Scene<ProjectSite> = {
  what: 'a standby fetches a pruned image again, and with a taken port it is not armed and gets no switchover',
  async play(site) {
    const [n1, n2] = site.lab.hosts
    using app = new Application(site, 'fragile')
    for (const host of site.lab.hosts)
      await host.must(`mkdir -p /run/fragile; echo ${host.name} >/run/fragile/id`)
    await makeImages(n1, 'busybox')
    await n1.must('docker commit -c "ENV OWN=1" $(docker create busybox:stable true) own:1')
    await deploy(site, app.name, composeOf(app.name, 8071), '--on n1 --standby-on n2')
    await app.armed()
    const image = await n2.must('docker images --format "{{.Repository}}:{{.Tag}}" | grep own')
    await n2.must('docker system prune -af')
    await eventually('n2 has the image and the network again', () =>
      n2.must(`docker image inspect ${image} && docker network inspect fragile_default`),
    )
    await n2.must(`docker run -d --name squatter -p 8071:80 ${image} sleep 1d`)
    const taken = /port 8071\/tcp is in use by the container "squatter"/
    for (const words of ['projects fragile', 'status', 'what-if n1'])
      await eventually(`${words} names the port`, async () => {
        const { out } = await n1.run(`constellation ${words} || :`)
        if (!taken.test(out.replace(/\s+/g, ' '))) throw new Error(out)
        site.options.tell(`$ constellation ${words}\n${out}`)
      })
    await fails(site, 'projects move fragile n2', taken)
    await fails(site, 'drain n1', taken)
    await site.command('uncordon n1')
    await n2.must('docker rm -f squatter')
    await app.armed()
    await requireStarts(app, n1, /^n1$/)
  },
}

export const RETURNS: Scene<ProjectSite> = {
  what: 'a switchover, a restore, `rollback --with-data` and a move go back when their start fails',
  async play(site) {
    const [n1, n2] = site.lab.hosts
    using app = new Application(site, 'fragile')
    await n2.must('touch /run/fragile/fragile /run/fragile/plain')
    await fails(site, 'projects move fragile n2', /it runs on n1 again/)
    await requireStarts(app, n1, /^n1 n2 n1$/)

    // The snapshot from before version 2 gets data on which no version starts.
    await app.exec('app', 'touch /data/bad')
    await deploy(site, app.name, composeOf(app.name, 8071, 2).replace('/data/bad', '/data/worse'))
    await fails(site, 'projects rollback fragile --with-data --yes', /version 2 runs on n1 again/)
    await requireStarts(app, n1, /^n1 n2 n1 n1 n1$/)

    await app.exec('app', 'touch /data/worse')
    await site.command('projects backup fragile --to n3 --verify-every never --yes')
    await app.exec('app', 'rm /data/worse; echo later >>/data/starts')
    await fails(site, 'projects restore fragile --yes', /version 2 runs on n1 again/)
    await requireStarts(app, n1, /later n1$/)
    app.watch.requireOneWriter()

    using plain = new Application(site, 'plain')
    await deploy(site, plain.name, composeOf(plain.name, 8072), '--on n1')
    await fails(site, 'projects move plain n2', /it runs on n1 again/)
    await requireStarts(plain, n1, /^n1 n2 n1$/)
    // This backup restarts the project, so its data must become unfit only afterwards.
    await site.command('projects backup plain --to n3 --verify-every never --yes')
    await plain.exec('app', 'echo later >>/data/starts')
    await n1.must('touch /run/fragile/strict')
    await fails(site, 'projects restore plain --yes', /version 1 runs on n1 again/)
    await requireStarts(plain, n1, /later n1$/)
  },
}
