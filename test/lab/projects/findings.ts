import { setTimeout as sleep } from 'node:timers/promises'
import type { Finding } from '../../../agent/findings/finding.ts'
import type { Host } from '../../real/hosts/host.ts'
import { api } from '../contenders/constellation.ts'
import { asAdmin } from '../lab.ts'
import { eventually, type Scene } from '../scenes.ts'
import { REGISTRY, startRegistry, stopRegistry } from './registry.ts'
import type { ProjectSite } from './site.ts'
import { demand } from './vault.ts'
import { ROUTE } from './visited.ts'

const PLUGIN = '/usr/libexec/docker/cli-plugins/docker-compose'
const CONTAINER = '$(docker ps -q --filter label=constellation.project=db)'
/** A container is critical for two seconds after its start, and as long as it has the file /tmp/sick. */
const healthcheck = { test: 'test ! -e /tmp/sick', interval: '2s', retries: 1 }

export const FINDINGS: readonly Scene<ProjectSite>[] = [
  {
    what: 'an image of one host reaches the others, and only a new build is a new version',
    async play(site) {
      const [n1] = site.lab.hosts
      const build = (release: number) =>
        asAdmin(n1, `printf 'FROM nginx\\nENV BUILD=${release}' | docker build -q -t own -`)
      await build(1)
      const plan = await deploy(site, 'shop', { image: 'own' }, '--copies 2 --verbose')
      must(/from the host n1.*docker\.io/s.test(plan), plan)
      await deploy(site, 'shop', { image: 'own' })
      await build(2)
      await deploy(site, 'shop', { image: 'own' })
      const { history: versions } = await api<{ history: unknown[] }>(n1, 'projects/shop')
      must(versions.length === 2, `there are ${versions.length} versions`)
      const tags = (host: Host) => host.must(`docker images -q 'constellation.invalid/own'`)
      await eventually('the spare has it too', async () => {
        for (const host of site.lab.hosts) must((await tags(host)).trim() !== '', `${host.name} lacks it`)
      })
      await site.command('projects remove shop --yes')
      await eventually('our tags are gone', async () => {
        for (const host of site.lab.hosts) must((await tags(host)).trim() === '', `${host.name} has one`)
      })
    },
  },
  {
    what: 'deploys, a canary, a stop and a move raise no finding',
    async play(site) {
      await site.well()
      const seen = new Map<string, string>()
      let isDone = false
      const watching = (async () => {
        for (; !isDone; await sleep(300))
          for (const each of await findingsOn(site.lab.hosts[1]))
            if (/shop|db/.test(each.service ?? '') || each.check === 'projects') seen.set(each.id, each.seen)
      })()
      try {
        await deploy(site, 'shop', { environment: { RELEASE: 1 } }, '--copies 2')
        await deploy(site, 'shop', { environment: { RELEASE: 2 } })
        await deploy(site, 'shop', { environment: { RELEASE: 3 } }, '--canary 10')
        for (const verb of ['promote', 'stop', 'start']) await site.command(`projects ${verb} shop`)
        await site.command('projects remove shop --yes')
        await deployDatabase(site, 'n2', 1)
        await deployDatabase(site, 'n2', 2)
        await site.command('projects move db n3 --yes')
        await site.well()
      } finally {
        isDone = true
        await watching
      }
      must(seen.size === 0, JSON.stringify([...seen]))
    },
  },
  {
    what: 'a sick copy and a failed version are told, until they are mended',
    async play(site) {
      const n3 = site.lab.hosts[2]
      await n3.must(`docker exec ${CONTAINER} touch /tmp/sick`)
      await told(site, 'project-copy-sick')
      await site.command('projects logs db')
      await n3.must(`docker exec ${CONTAINER} rm /tmp/sick`)
      await site.well()
      await deploy(site, 'db', { ...DATABASE, command: 'false' }, '--healthy-within 10s').catch(() => {})
      await told(site, 'project-version-failed')
      await deployDatabase(site, 'n3', 3, '--healthy-within 2m')
      await site.well()
    },
  },
  {
    what: 'the remedies for missing data, and for a dead host with the data, start the project',
    async play(site) {
      const [, , n3] = site.lab.hosts
      await site.command('projects stop db')
      await site.deleteVolumes(n3, '$(docker volume ls -q | grep db)')
      await site.command('projects start db --detach')
      const [, volume] = /volume "(\w+)"/.exec((await told(site, 'project-no-data')).seen) ?? []
      await site.command('projects stop db')
      await n3.must(`docker volume create ${volume}`)
      await site.command('projects start db --detach')
      await eventually('the new volume is refused', async () =>
        must((await told(site, 'project-no-data')).seen.includes('created again'), 'it is still missing'),
      )
      await site.command('projects move db n3 --existing --yes')
      await site.command('projects stop db')
      await site.deleteVolumes(n3, volume)
      await site.command('projects start db --detach')
      await follow(site, await told(site, 'project-no-data'))
      await site.well()
      await n3.cutPower()
      const { remedy } = await told(site, 'project-host-away')
      const [, command = '', to] =
        /`sudo constellation (projects move db (\w+) --existing)`/.exec(remedy) ?? []
      const target = site.lab.hosts.find(({ name }) => name === to) as Host
      await target.must(
        'docker volume rm -f db_data; docker run --rm -v db_data:/data nginx touch /data/restored',
      )
      await site.command(`${command} --yes`)
      await target.must(`docker exec ${CONTAINER} ls /data/restored`)
      await site.mend()
      await site.well()
      await site.command('projects remove db --volumes --yes')
      // What moves have left behind would keep a later project of that name from starting.
      await site.lab.onAll('docker volume ls -q | grep ^db_ | xargs -r docker volume rm')
    },
  },
  {
    what: 'a copy without a host, and a host without Compose',
    async play(site) {
      const [, , n3] = site.lab.hosts
      await deploy(site, 'shop', {}, '--copies 3')
      await n3.must(`mv ${PLUGIN} /root/; systemctl restart constellation`)
      try {
        const { code, err } = await n3.run('constellation setup --projects')
        must(code === 1 && /finds no Compose/.test(err), err)
        await told(site, 'compose-missing')
        await told(site, 'project-copies-missing')
      } finally {
        await n3.must(`mv /root/docker-compose ${PLUGIN}`)
      }
      await site.well()
      await site.command('projects remove shop --yes')
    },
  },
  {
    what: 'after a restore, containers without a record are told, and either remedy ends that',
    async play(site) {
      await site.command('snapshot save /root/before.tgz')
      for (const name of ['shop', 'old']) await deploy(site, name, { labels: {} }, '--on n1')
      await site.command('snapshot restore --settings keep --access keep /root/before.tgz')
      await told(site, 'project-unknown')
      await deploy(site, 'shop', { labels: {} }, '--on n1')
      await asAdmin(site.lab.hosts[0], 'cd /; docker compose -p old down')
      // A host that makes the containers again has done so by the end of another deploy.
      await deploy(site, 'shop', { labels: {}, environment: { RELEASE: 2 } })
      must(Object.keys(await site.running('old')).length === 0, 'the containers have come back')
      await site.well()
    },
  },
  {
    what: 'the login of the user who calls sudo gets a private image, which stays when its tag moves',
    async play(site) {
      const [n1] = site.lab.hosts
      const image = `${REGISTRY}/private`
      // The image gets a layer of its own. n3 has loaded that of nginx, and could not inspect it: https://github.com/moby/moby/issues/51566
      const base = 'FROM scratch\\nCOPY --from=nginx / /\\nEXPOSE 80\\nCMD ["nginx", "-g", "daemon off;"]'
      const publish = (release: number) =>
        asAdmin(
          n1,
          `printf '${base}\\nENV BUILD=${release}' | docker build -q -t ${image} -; docker push -q ${image}; docker rmi ${image}`,
        )
      const builds = async () => {
        // For a container that is just stopping, Docker prints its error to the standard output.
        const each = `for id in $(docker ps -q --filter label=constellation.project=private); do docker exec $id sh -c 'echo build $BUILD' | sed -n 's/^build //p'; done`
        return (await Promise.all(site.lab.hosts.map((host) => host.must(each)))).join('').replace(/\s/g, '')
      }
      await startRegistry(site)
      try {
        await eventually('the login works', () =>
          asAdmin(n1, `echo sesame | docker login -u ada --password-stdin ${REGISTRY}`),
        )
        await publish(1)
        await deploy(site, 'private', { image, labels: {} }, '--on n2')
        await publish(2)
        await site.command('projects move private n3 --yes')
        demand(await builds(), /^1+$/)
        await asAdmin(n1, `docker logout ${REGISTRY}`)
        const refusal = await deploy(site, 'private', { image, labels: {} }).catch(
          (error: Error) => error.message,
        )
        must(/docker login/.test(refusal), refusal)
      } finally {
        await stopRegistry(site)
      }
      await site.command('projects move private n1 --yes')
      demand(await builds(), /^1+$/)
      await site.command('projects remove private --yes')
    },
  },
  {
    what: '--projects alone is enough for a host without providers.docker, and is in the line for joining',
    async play(site) {
      const [, , n3] = site.lab.hosts
      await n3.must(`sed -i '/^  docker:/d; /^    projects: true/d' /etc/constellation/constellation.yaml
        gpasswd -d constellation docker; systemctl restart constellation`)
      await site.voters()
      const said = await site.command('setup --projects', n3)
      must(/power of root.*Restarted/s.test(said), said)
      const { err } = await n3.run('constellation invite')
      must(/--projects/.test(err), err)
      await eventually('the host takes a project', () => deploy(site, 'late', { labels: {} }, '--on n3'))
    },
  },
]

const DATABASE = { volumes: ['data:/data'], ports: ['8080:80'] }

function deployDatabase(site: ProjectSite, node: string, release: number, flags = ''): Promise<string> {
  return deploy(site, 'db', { ...DATABASE, environment: { RELEASE: release } }, `--on ${node} ${flags}`)
}

async function deploy(site: ProjectSite, name: string, service: object, flags = ''): Promise<string> {
  const services = { web: { image: 'nginx', labels: ROUTE, healthcheck, ...service } }
  const volumes = 'volumes' in service ? { data: {} } : {}
  await site.write(name, { 'compose.yaml': JSON.stringify({ services, volumes }) })
  return site.command(`deploy ./${name} ${flags}`)
}

async function findingsOn(host: Host): Promise<readonly Finding[]> {
  return (await api<{ findings: Finding[] }>(host, 'findings')).findings
}

/** Waits until the first host has such a finding, and tells it. */
export async function told(site: ProjectSite, code: string): Promise<Finding> {
  const found = await eventually(`${code} is found`, async () => {
    const all = await findingsOn(site.lab.hosts[0])
    const found = all.find((each) => each.code === code)
    if (found === undefined) throw new Error(JSON.stringify(all) + (await site.report()))
    return found
  })
  site.options.tell(`${found.seen}. ${found.remedy}`)
  return found
}

/** Types the last command of a remedy. */
export function follow(site: ProjectSite, { remedy }: Finding): Promise<string> {
  return site.command(`${[...remedy.matchAll(/`sudo constellation (.*?)`/g)].at(-1)?.[1]} --yes`)
}

export function must(holds: boolean, otherwise: string): void {
  if (!holds) throw new Error(otherwise)
}
