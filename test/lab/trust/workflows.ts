/* The workflows of examples/ci, with the laptop as their runner, and a CPU profile from there. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import type { Profiler } from 'node:inspector'
import { join } from 'node:path'
import { parse } from 'yaml'
import { ROOT } from '../../../scripts/package/files.ts'
import type { Host } from '../../real/hosts/host.ts'
import { api } from '../contenders/constellation.ts'
import { quoted } from '../lab.ts'
import { asLaptopUser, laptopOf } from '../machines/laptop.ts'
import type { ProjectSite } from '../projects/site.ts'
import { eventually, type Scene } from '../scenes.ts'

/** Nothing listens on the first port, as if that host were down. */
const HOSTS = 'admin@n1:2222,admin@n2,admin@n3'
const COMMAND_MS = 120_000

/** Turns a workflow into a shell command. `stored` has the variables that a user has entered at GitHub or GitLab. */
type Runner = (stored: Readonly<Record<string, string>>) => Promise<string>

/** The first scene boots it. */
let laptop: Host

function type(command: string, input = ''): Promise<string> {
  return laptop.must(asLaptopUser(`exec 2>&1; ${command}`), input, COMMAND_MS)
}

function workflow(name: string) {
  return parse(readFileSync(join(ROOT, 'examples/ci', name), 'utf8'))
}

/** Both services run bash with these options. The PATH leaves out the laptop's own client. */
function job(script: string, env: Readonly<Record<string, string>>): string {
  assert.ok(env.CONSTELLATION_SSH)
  const words = Object.entries({ ...env, CONSTELLATION_SSH: HOSTS }).map((pair) => quoted(pair.join('=')))
  return `env PATH=/usr/bin:/bin TMPDIR=/home/me/tmp ${words.join(' ')} bash -eo pipefail -c ${quoted(script)}`
}

const github: Runner = async (stored) => {
  const [, { run, env }] = workflow('github.yml').jobs.deploy.steps
  for (const name of Object.keys(env))
    env[name] = env[name].replace(
      /\$\{\{ (?:secrets|vars)\.(\w+) }}/,
      (_: string, key: string) => stored[key],
    )
  return job(run, env)
}

const gitlab: Runner = async (stored) => {
  const { script, variables } = workflow('gitlab.yml').deploy
  for (const [name, value] of Object.entries(stored)) {
    variables[name] = `/home/me/${name}`
    await type(`cat >${name}; chmod 666 ${name}`, value)
  }
  return job(script.join('\n'), variables)
}

async function tryWorkflow(site: ProjectSite, runner: Runner): Promise<void> {
  const [key, knownHosts] = [await type('cat keys/id_ed25519'), await type('cat keys/known_hosts')]
  const push = async (command: string, KNOWN_HOSTS = knownHosts) => {
    const healthcheck = { test: 'test -e /ready', interval: '1s' }
    const web = { image: 'nginx', entrypoint: ['sh', '-c', command], stop_signal: 'SIGKILL', healthcheck }
    await type('cat >app/compose.yaml', JSON.stringify({ services: { web } }))
    const line = await runner({ DEPLOY_KEY: key, KNOWN_HOSTS })
    const { code, out } = await laptop.run(asLaptopUser(`${line} 2>&1`), '', COMMAND_MS)
    assert.ok(!key.split('\n').some((part) => out.includes(part)), 'the log has the key')
    assert.equal(await type('grep -rlI "PRIVATE KEY" tmp || :'), '')
    return `${out}\nexit ${code}`
  }
  assert.match(await push(`echo ${runner.name} >/ready; sleep 999`), /Done.*exit 0$/s)
  assert.match(await push('echo broken; false'), /broken.*exit 1$/s)
  for (const wrong of ['', `n2,n3 ${await type('cat keys/id_ed25519.pub')}`])
    assert.match(await push('true', wrong), /Host key verification failed.*exit 1$/s)
  assert.equal(await site.command('projects exec app web -- cat /ready'), runner.name)
}

async function profileOf({ options }: ProjectSite, host: Host): Promise<void> {
  const said = await type(
    `constellation debug --ssh admin@${host.name} --profile 3s --interval 1s -o ${host.name}.tgz`,
  )
  options.tell(/.*paused.*/.exec(said)?.[0] ?? assert.fail(said))
  options.tell(
    await type(
      `tar -xzOf ${host.name}.tgz constellation-debug/${host.name}/metrics-1.txt | grep ^nodejs_heap_size_used`,
    ),
  )
  const { nodes }: Profiler.Profile = JSON.parse(
    await type(`tar -xzOf ${host.name}.tgz constellation-debug/${host.name}/agent.cpuprofile`),
  )
  const names = nodes.flatMap(({ callFrame }) =>
    callFrame.url.startsWith('constellation/') ? callFrame.functionName : [],
  )
  // Which other functions an idle agent is sampled in is a matter of chance.
  assert.ok(names.includes('recordCpuProfile'), names.join())
  options.tell(`functions: ${[...new Set(names)].slice(0, 12).join(' ')}`)
}

export const WORKFLOWS: readonly Scene<ProjectSite>[] = [
  {
    what: '`debug --profile` names the functions of each agent through ssh, and costs no election and no lease',
    async play(site) {
      laptop = await laptopOf(site.lab)
      const termAndLeases = async () => ({
        term: (await api<{ term: number }>(site.lab.hosts[0], 'status')).term,
        leases: await site.command('leases'),
      })
      const before = await termAndLeases()
      for (const host of site.lab.hosts) await profileOf(site, host)
      assert.deepEqual(await termAndLeases(), before)
    },
  },
  {
    what: 'a profile opens no port, and ends when its command is killed',
    async play({
      lab: {
        hosts: [n1],
      },
    }) {
      const ports = () => n1.must('ss -Hltn | awk "{ print \\$4 }" | sort')
      const samplers =
        'grep -q ProfEvntProc /proc/$(systemctl show --value -p MainPID constellation)/task/*/comm'
      const before = await ports()
      await type('constellation debug --ssh admin@n1 --profile 1m >output 2>&1 & echo $! >pid')
      await eventually('the profiler runs', () => n1.must(samplers))
      assert.equal(await ports(), before)
      await type('kill $(cat pid)')
      await n1.must(`timeout 20 sh -c ${quoted(`while ${samplers}; do sleep 0.2; done`)}`)
    },
  },
  ...[github, gitlab].map((runner) => ({
    what: `${runner.name}.yml fetches the client and deploys; a broken version or a wrong host key fails the job`,
    async play(site: ProjectSite) {
      // A runner has no keys of its own.
      await type('mkdir -p app tmp; test -d keys || mv .ssh keys')
      await tryWorkflow(site, runner)
    },
  })),
]
