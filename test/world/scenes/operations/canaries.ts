/* Canaries with steps, judged by the figures of the Traefiks. */

import t from 'tap'
import type { Server } from '../../cluster.ts'
import { crown, mend, said } from '../../operator.ts'
import { dockerOf } from '../../programs/docker/docker.ts'
import { app, Project } from '../../project.ts'
import { whileVisiting } from '../../visitor.ts'
import { withSite } from '../routes/site.ts'

const STEPS = '--canary 40,60 --step 10s'
const FAILING = [{ FAIL_EVERY: 5 }, 'answered 5xx'] as const
/** By the name of the project, its first flags, the variables of its bad version, and the verdict on that. */
const BAD_VERSIONS = {
  plain: ['--on n1,n2', ...FAILING],
  split: ['--on web=n2 --on side=n1', ...FAILING],
  followed: ['--on n2', ...FAILING],
  domain: ['--on n1 --domain domain.test=web:80', { PAGE_MS: 400 }, 'took over'],
} as const

/** Deploys a version, and returns what the command has printed. */
async function deploy(project: Project, mark: string, flags: string, environment = {}): Promise<string> {
  const { name, server, folder } = project
  const labels = { 'traefik.enable': 'true', [`traefik.http.routers.${name}.rule`]: `Host(\`${name}.test\`)` }
  const services = { web: app(mark, { environment, ...(name !== 'domain' && { labels }) }) }
  // The world has no networks across hosts, and one with a subnet is local to its group.
  const networks = { default: { ipam: { config: [{ subnet: '10.50.0.0/24' }] } } }
  const split = { services: { ...services, side: app(0, { network_mode: 'none' }) }, networks }
  project.write(name === 'split' ? split : { services })
  if (name !== 'followed') return await said(server, `deploy ${folder} ${flags}`)
  // Otherwise the push would be deployed with the flags of the last command.
  await server.run(`projects unfollow ${name}`)
  await server.must(`files push ${name} ${folder}`)
  return await said(server, `deploy --from ${name} ${flags}`)
}

function visiting(servers: readonly Server[], { name }: Project, work: () => Promise<unknown>) {
  return whileVisiting(servers, [`${name}.test/`], work, { everyMs: 40 * servers.length })
}

t.test(
  'a healthy version that fails a fifth of the requests, or is slow, goes back in its first step',
  async (t) => {
    await withSite(2, async (site) => {
      for (const [name, [flags, environment, verdict]] of Object.entries(BAD_VERSIONS)) {
        const project = new Project(site.servers, name)
        t.match(await deploy(project, 'good', flags), /exit 0$/)
        const words = new RegExp(
          `Version 2 failed: at 40 %, "web-${name}" ${verdict}.*version 1 runs again.*exit 1$`,
        )
        await visiting(site.servers, project, async () =>
          t.match(
            await deploy(project, 'bad', STEPS, environment),
            words,
            `the bad version of ${name} goes back`,
          ),
        )
        if (!t.equal(await site.answers(`${name}.test/`), '200 good') || !t.passing()) return
      }
    })
  },
)

t.test(
  'a canary waits without visitors or metrics, and a good one is promoted by a new scheduler',
  async (t) => {
    await withSite(3, async (site) => {
      const [n1, n2, n3] = site.servers
      const shows = (words: RegExp) =>
        site.until(({ summary }) => words.test(`${summary.state}: ${summary.text}`), 90_000)
      await deploy(site, 'one', '--on n1')
      const unvisited = deploy(site, 'two', STEPS)
      await shows(/^waiting: .*step 1 of 2.*too few requests: 0 /)
      await n1.must('projects promote shop')
      t.match(await unvisited, /Done .*exit 0$/)

      await crown(n2)
      const watched = deploy(site, 'three', STEPS)
      await visiting([n1], site, () => shows(/step 2 of 2/))
      await dockerOf(n2.host).ask('POST /containers/constellation-traefik/kill')
      await shows(/^waiting: .*60 %.*no metrics from the Traefik on n2/)
      for (const { agent } of [n2, n3]) agent.process?.kill('SIGSTOP')
      await site.until(({ mayBeStale }) => mayBeStale)
      n2.agent.process?.kill('SIGKILL')
      await dockerOf(n2.host).ask('POST /containers/constellation-traefik/start')
      await mend(site.servers)
      await visiting([n1], site, () => watched)
      t.match(
        await watched,
        /step 1 of 2.*step 2 of 2.*Done .*at 60 %, .* answered 5xx to 0 of \d{3,} .*exit 0$/,
      )
    })
  },
)
