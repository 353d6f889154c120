/* Canaries with steps, judged by the real figures of three Traefiks. The projects run at the same time, because a step takes its time. */
import assert from 'node:assert/strict'
import type { ProjectDetail } from '../../../agent/features/projects/api/answers.ts'
import { api } from '../contenders/constellation.ts'
import { SITE } from '../lab.ts'
import type { ProjectSite } from '../projects/site.ts'
import { eventually, type Scene } from '../scenes.ts'

/** The first deploys name their hosts, or each would change the plans of the others. */
const FLAGS: Readonly<Record<string, string>> = {
  plain: '--on n1,n3',
  split: '--on web=n2 --on side=n3',
  domain: `--domain domain.${SITE}=web:80 --on n3`,
  followed: '--on n2',
  sticky: '--on n1',
  checked: '--on n2',
  quiet: '--on n1',
}
const NAMES = Object.keys(FLAGS)
const BALANCER: Readonly<Record<string, string>> = {
  sticky: 'sticky.cookie.name',
  checked: 'healthcheck.path',
}
const ANSWERS = { good: '', failing: 'if ($fails) { return 500; }', slow: 'limit_rate 100;' }
const SHORT_STEPS = '--canary 40,60 --step 10s'
const GOOD_VERSIONS_A_ROUND = 4

let releases = 0

/** Deploys a new release, and returns what the command has printed and its exit code. */
async function deploy(
  site: ProjectSite,
  name: string,
  kind: keyof typeof ANSWERS,
  flags = '',
): Promise<string> {
  const labels = {
    'traefik.enable': 'true',
    [`traefik.http.routers.${name}.rule`]: `Host(\`${name}.${SITE}\`)`,
    ...(BALANCER[name] && {
      [`traefik.http.services.${name}.loadbalancer.${BALANCER[name]}`]:
        name === 'sticky' ? 'copy' : '/health',
    }),
  }
  const test = ['CMD', 'busybox', 'wget', '-qO-', 'http://127.0.0.1/health']
  const web = {
    image: 'nginx',
    volumes: ['./nginx.conf:/etc/nginx/nginx.conf:ro'],
    ...(name !== 'domain' && { labels }),
    ...(kind === 'failing' && { healthcheck: { test, interval: '3s' } }),
  }
  await site.write(name, {
    'compose.yaml': JSON.stringify({
      services: { web, ...(name === 'split' && { side: { image: 'nginx' } }) },
    }),
    'nginx.conf': `error_log stderr; events {} http { access_log off; split_clients $request_id $fails { 20% 1; * 0; }
      server { listen 80; location /health { return 200; } location / { ${ANSWERS[kind]} return 200 "${kind} ${++releases}\\n"; } } }`,
  })
  if (name === 'followed') {
    // Otherwise the push would be deployed with the flags of the last command.
    await site.command(`projects unfollow ${name} || :`)
    await site.command(`files push ${name} ./${name}`)
  }
  return site.command(
    `deploy ${name === 'followed' ? '--from ' : './'}${name} ${flags} 2>&1 && echo exit 0 || echo exit $?`,
  )
}

/** Sends ten requests a second through each of two Traefiks. */
async function visit({ lab }: ProjectSite, name: string): Promise<void> {
  for (const host of lab.hosts.slice(0, 2))
    await host.must(
      `systemd-run --collect -u visit-${name} -p StandardOutput=null -p RuntimeMaxSec=900 curl -s -m 5 --rate 10/s -H 'Host: ${name}.${SITE}' '127.0.0.1/?[1-9000]'`,
    )
}

function shows(site: ProjectSite, name: string, words: RegExp): Promise<void> {
  const look = async (): Promise<void> => {
    const { summary } = await api<ProjectDetail>(site.lab.hosts[0], `projects/${name}`)
    assert.match(`${summary.state}: ${summary.text}`, words)
    site.options.tell(`${name}: ${summary.text}`)
  }
  return eventually(`${name} shows ${words}`, look, 120_000)
}

export const CANARY: readonly Scene<ProjectSite>[] = [
  {
    what: 'a healthy version that fails a fifth of the requests, or is slow, is rolled back in its first step, and one without visitors waits',
    async play(site) {
      await Promise.all(
        NAMES.map(async (name) => assert.match(await deploy(site, name, 'good', FLAGS[name]), /exit 0/)),
      )
      for (const name of NAMES.filter((each) => each !== 'quiet')) await visit(site, name)
      const rolledBack = async (name: string, kind: keyof typeof ANSWERS, why: string): Promise<void> => {
        const said = await deploy(site, name, kind, '--canary 10,50 --step 5m')
        site.options.tell(name === 'plain' ? said : (said.trim().split('\n').at(-2) ?? ''))
        assert.match(
          said,
          new RegExp(`Version 2 failed: at 10 %, "web-${name}" ${why}.*version 1 runs again\nexit 1`),
        )
        const pages = await site.lab.hosts[2].must(`curl -s -H 'Host: ${name}.${SITE}' '127.0.0.1/?[1-30]'`)
        assert.match(pages, /^(good \d+\s*){30}$/)
      }
      const waits = async (): Promise<void> => {
        const said = deploy(site, 'quiet', 'good', SHORT_STEPS)
        await shows(site, 'quiet', /^waiting: .*step 1 of 2.*too few requests: 0 /)
        await site.command('projects promote quiet')
        assert.match(await said, /Done .*exit 0/s)
      }
      await Promise.all([
        ...['plain', 'split', 'followed'].map((name) => rolledBack(name, 'failing', 'answered 5xx')),
        rolledBack('domain', 'slow', 'took over'),
        waits(),
      ])
    },
  },
  {
    what: 'good versions are all promoted',
    async play(site) {
      await visit(site, 'quiet')
      let left = Math.max(NAMES.length, GOOD_VERSIONS_A_ROUND * site.options.rounds)
      await Promise.all(
        NAMES.map(async (name) => {
          while (left-- > 0) {
            const said = await deploy(site, name, 'good', SHORT_STEPS)
            site.options.tell(/^Done.*/m.exec(said)?.[0] ?? said)
            assert.match(
              said,
              /step 1 of 2.*step 2 of 2.*Done .*at 60 %, .* answered 5xx to \d+ of \d{3,} .*exit 0/s,
            )
          }
        }),
      ).finally(() => site.lab.onAll("systemctl stop 'visit-*'"))
    },
  },
  {
    what: 'a silent Traefik holds a canary, which goes on after a lost quorum and under a new scheduler',
    async play(site) {
      const [, n2, n3] = site.lab.hosts
      await visit(site, 'sticky')
      await eventually('n2 schedules', async () => {
        await n2.run('constellation leases move projects n2')
        const leases = await api<{ name: string; heldBySelf: boolean }[]>(n2, 'leases')
        assert.ok(leases.some(({ name, heldBySelf }) => name === 'projects' && heldBySelf))
      })
      await deploy(site, 'sticky', 'good', `${SHORT_STEPS} --detach`)
      await shows(site, 'sticky', /step 2 of 2/)
      await n2.must('docker kill constellation-traefik')
      await shows(site, 'sticky', /^waiting: .*60 %.*no metrics from the Traefik on n2/)
      await Promise.all([n2, n3].map((host) => host.must('systemctl kill -s STOP constellation')))
      await eventually('the quorum is lost', async () =>
        assert.ok((await api<ProjectDetail>(site.lab.hosts[0], 'projects/sticky')).mayBeStale),
      )
      await n2.must('systemctl kill -s KILL constellation; docker start constellation-traefik')
      await site.mend()
      await shows(site, 'sticky', /^running/)
      const { outcomes } = await api<ProjectDetail>(n3, 'projects/sticky')
      site.options.tell(String(outcomes.at(-1)?.text))
      assert.equal(outcomes.at(-1)?.result, 'done')
      await site.lab.onAll("systemctl stop 'visit-*'")
    },
  },
]
