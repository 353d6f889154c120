import type { OldSite } from './site.ts'

export const SLEEPER = {
  image: 'localhost/bb:1',
  command: ['sleep', '9999'],
  stop_signal: 'SIGKILL',
  network_mode: 'none',
}
/** The projects of `storeProjects`, with the host on which each ends up. */
export const HOSTS = { moved: 'n2', restored: 'n1', pooled: 'n1' } as const

/** Writes the Compose file of a project, and returns the command that deploys it. */
export function deployOf(site: OldSite, name: string, services: object, more: object = {}): string {
  return `deploy ${site.file(`${name}/compose.yaml`, JSON.stringify({ services, ...more }))}`
}

/** Runs a shell script in the service `app` of a project. */
export async function inside(site: OldSite, node: string, project: string, script: string): Promise<string> {
  const filters = [`constellation.project=${project}`, 'com.docker.compose.service=app']
  const id = await site.docker(node, 'ps', '--quiet', ...filters.map((each) => `--filter=label=${each}`))
  return site.docker(node, 'exec', id, 'sh', '-c', script)
}

/** Appends a line to a file in the volume of a project, and to one in its folder. */
export function write(site: OldSite, node: string, project: string, line: string): Promise<string> {
  return inside(site, node, project, `echo ${line} >>/db/log; echo ${line} >>/files/log`)
}

/**
 * Lets the installed release move one project, restore another from a backup, and put a third into a pool. Each has a volume and a
 * folder, whose file `log` ends up with the lines `before` and `after`. The data that they have left behind lack the second line.
 */
export async function storeProjects(site: OldSite): Promise<void> {
  const app = { ...SLEEPER, volumes: ['db:/db', './files:/files'] }
  const deploy = (name: string, flags = '') =>
    site.run(`${deployOf(site, name, { app }, { volumes: { db: {} } })} ${flags}`.trim())
  const changes = {
    moved: () => site.run('projects move moved n2 --yes'),
    async restored() {
      const password = site.file('password', 'the password of the backups')
      await site.run(`projects backup restored --to n2 --password-file ${password} --yes`)
      await write(site, 'n1', 'restored', 'damage')
      await site.run('projects restore restored --yes')
    },
    pooled: () => deploy('pooled', '--on any --standby'),
  }
  await Promise.all(
    Object.entries(HOSTS).map(async ([name, node]) => {
      await deploy(name, '--on n1')
      await write(site, 'n1', name, 'before')
      await changes[name]()
      await write(site, node, name, 'after')
    }),
  )
}
