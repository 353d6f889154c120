/* What docs/guides/laptop.md promises, typed on a machine that has only ssh and the npm package. */
import assert from 'node:assert/strict'
import type { Host } from '../../real/hosts/host.ts'
import { outsideUnavailable } from '../certificates/outside.ts'
import { SecureSite } from '../certificates/site.ts'
import { SITE } from '../lab.ts'
import { asLaptopUser, laptopOf } from '../machines/laptop.ts'
import { nowMs } from '../machines/visitor.ts'
import type { Group } from '../projects/groups.ts'
import type { ProjectSite } from '../projects/site.ts'
import { eventually, type Scene } from '../scenes.ts'

const FILES = {
  'compose.yaml': 'services:\n  web:\n    build: .\n    ports: [ "8080:80" ]\n',
  Dockerfile: 'FROM nginx\nCOPY nginx.conf /etc/nginx/\nCOPY index.html /srv/\n',
  'nginx.conf':
    'error_log stderr;\nevents {}\nhttp { access_log /dev/stdout; server { root /srv; try_files /index.html =404; } }\n',
  'index.html': 'first\n',
}
const COMMAND_MS = 180_000

/** The first scene boots it. */
let laptop: Host

/** Types a shell command on the laptop, and returns all that it prints. @throws Error if it fails */
function type(command: string, input = ''): Promise<string> {
  return laptop.must(asLaptopUser(`exec 2>&1; ${command}`), input, COMMAND_MS)
}

/** Starts a command on the laptop, and waits until it has printed a match of `ready`. Disposing of the result interrupts it. */
async function start(words: string, ready: string) {
  await type('rm -f output')
  const ended = laptop.run(
    asLaptopUser(`echo $$ >pid; exec constellation ${words} >output 2>&1`),
    '',
    COMMAND_MS,
  )
  const match = await eventually(`${words} prints ${ready}`, () =>
    type(`grep -Eom1 '${ready}' output || { cat output; false; }`),
  )
  const interrupt = async (): Promise<void> => {
    await type('kill -INT $(cat pid) || :')
    assert.equal((await ended).code, 0, await type('cat output'))
  }
  return { match, ended, [Symbol.asyncDispose]: interrupt }
}

async function loginsAt(host: Host): Promise<number> {
  return Number(await host.must('systemctl show --value -p NAccepted lab-ssh.socket'))
}

async function deployTwice({ lab, options }: ProjectSite, secure: SecureSite): Promise<void> {
  const [n1] = lab.hosts
  const page = () => n1.must(`curl -sSfL -m 5 http://${SITE}/`)
  await type('constellation settings set certificates.email you@example.com')
  for (const [name, text] of Object.entries(FILES)) await type(`mkdir -p app; cat >app/${name}`, text)
  const logins = await loginsAt(n1)
  options.tell(await type(`constellation deploy ./app --build --domain ${SITE} --unpublish`))
  assert.equal(await loginsAt(n1), logins + 1)
  await secure.expect(SITE)
  assert.equal(await page(), 'first')
  const from = nowMs()
  options.tell(await type('echo second >app/index.html; constellation deploy ./app --build'))
  assert.equal(await page(), 'second')
  await secure.served()
  const visits = secure.verifier.since(from)
  const failed = visits.filter(({ result }) => result !== '200')
  options.tell(`${failed.length} of ${visits.length} visits failed during the second deploy`)
  assert.deepEqual(failed, [])
  await type('constellation settings unset certificates.email')
}

const SCENES: readonly Scene<ProjectSite>[] = [
  {
    what: 'a context reaches the cluster through sudo, and a user without sudo is told the remedy',
    async play({ lab }) {
      laptop = await laptopOf(lab)
      await type('constellation context add home ssh://admin@n1,n2,n3; constellation kv put from laptop')
      assert.match(await type('constellation audit --who ssh:admin'), /PUT \/v1\/kv\/from/)
      // ufw drops the packets for n2, and n1 refuses them.
      for (const host of ['n1', 'n2'])
        assert.match(await type(`! constellation status --http-addr ${host}:8500`), /--ssh USER@HOST/)
      const [, , n3] = lab.hosts
      await n3.must(`useradd -m -p '*' guest; cp /opt/sshd/admin.keys /opt/sshd/guest.keys`)
      const refusal = await type('! constellation members --ssh guest@n3')
      await n3.must(/run there: (.*)/.exec(refusal)?.[1] ?? assert.fail(refusal))
      await type('constellation members --ssh guest@n3; constellation setup --dry-run --ssh guest@n3')
      assert.match(await type('constellation invite'), /running on admin@n1.*constellation join /s)
    },
  },
  {
    what: 'a file with `build:` and no label becomes an HTTPS site by one command and one login, and a second deploy fails no request',
    async play(site) {
      assert.ifError(outsideUnavailable())
      const secure = new SecureSite(site.lab, { renewals: 0, tell: site.options.tell })
      try {
        await secure.start()
        await deployTwice(site, secure)
      } finally {
        await secure.close()
      }
      assert.match(await type('constellation projects history app'), /admin on n1/)
    },
  },
  {
    what: '`projects forward`, `exec`, followed logs and an upload work through ssh',
    async play() {
      {
        await using forward = await start('projects forward app web 0:80', '127.0.0.1:[0-9]+')
        assert.equal(await type(`curl -sSf http://${forward.match}/forwarded`), 'second')
      }
      await type(
        'mkdir bulk; head -c 20M /dev/urandom >bulk/data; constellation projects exec app web -- cat <bulk/data | cmp - bulk/data',
      )
      await type('constellation files push bulk ./bulk')
      await using _ = await start('projects logs app --follow', 'GET /forwarded')
    },
  },
  {
    what: '`ui` serves the page and its data without a token, only at its secret address, and outlasts the agent',
    async play(site) {
      await using ui = await start('ui', 'http://.*/ui')
      const projects = `curl -sSf ${new URL('api/v1/projects', ui.match)}`
      assert.match(await type(`curl -sSf ${ui.match}`), /<title>/)
      assert.match(await type(`! curl -sSf ${new URL('/api/v1/projects', ui.match)}`), /403/)
      assert.match(await type(projects), /"name":"app"/)
      await site.lab.hosts[0].must('systemctl stop constellation')
      assert.match(await type(projects), /"name":"app"/)
      await site.mend()
    },
  },
  {
    what: 'the first host loses its power during a deploy, which goes on through the second, as do later commands',
    async play(site) {
      const slow = {
        image: 'nginx',
        healthcheck: { test: 'test -e /tmp/ready', interval: '1s', start_period: '2m' },
      }
      await type('mkdir slow; cat >slow/compose.yaml', JSON.stringify({ services: { slow } }))
      await using deploy = await start('deploy ./slow --on n3', 'projects rollback')
      await site.lab.hosts[0].cutPower()
      await site.lab.hosts[2].must(
        'docker exec $(docker ps -qf label=com.docker.compose.project=slow) touch /tmp/ready',
      )
      await deploy.ended
      assert.match(await type('cat output'), /lost the connection to admin@n1; using admin@n2/)
      assert.match(await type('constellation kv put after cut'), /using admin@n2\nwritten/)
      assert.match(await type('! constellation reload --ssh admin@n1'), /no agent answers through ssh/)
      await type('constellation context remove home')
    },
  },
]

export const LAPTOP: Group = {
  name: 'daily-laptop',
  what: 'a built HTTPS site from a machine with only ssh and the npm package',
  scenes: SCENES,
}
