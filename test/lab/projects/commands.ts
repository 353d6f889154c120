/* The deploys of docs/guides/website.md as a reader types them, and the commands under faults. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { asAdmin } from '../lab.ts'
import { QUICK_START, stepsOf, typeSteps } from '../quick-start.ts'
import { eventually, type Scene } from '../scenes.ts'
import type { ProjectSite } from './site.ts'

/** Each container counts, so that a line that is lost or comes twice shows. */
function ticker(release: number, first = ':'): Record<string, string> {
  const script = `${first}; i=0; while :; do i=$$((i+1)); echo "release ${release} tick $$i"; busybox sleep 0.2; done`
  const tick = { image: 'nginx', stop_grace_period: '1s', entrypoint: ['busybox', 'sh', '-c', script] }
  return { 'compose.yaml': JSON.stringify({ services: { tick } }) }
}

export const COMMANDS: readonly Scene<ProjectSite>[] = [
  {
    what: 'the guide works, and its commands print what it shows',
    async play(site) {
      const page = readFileSync(join(import.meta.dirname, '../../../docs', QUICK_START.page), 'utf8')
      for (const step of stepsOf({ ...QUICK_START, section: 'Deploy the site' }, page)) {
        const shown = 'command' in step ? outputIn(page, step.command) : []
        const host = site.lab.hosts.find(({ name }) => 'hosts' in step && step.hosts.includes(name))
        if ('file' in step || host === undefined || shown.length === 0) {
          await typeSteps(site.lab.hosts, [step])
          continue
        }
        const out = await asAdmin(host, step.command)
        site.options.tell(`$ ${step.command}\n${out}`)
        const printed = out.split('\n').map(form)
        const lacking = shown.find((line) => !printed.includes(form(line)))
        if (lacking !== undefined) throw new Error(`the guide shows "${lacking}", but got:\n${out}`)
      }
      await site.command('projects remove shop')
    },
  },
  {
    what: 'a token follows the logs through an update without a gap, until it is deleted',
    async play(site) {
      const [, , asking] = site.lab.hosts
      await site.write('ticker', ticker(1))
      await site.command('deploy ./ticker --on n1,n2')
      const token = await site.command(
        'access token create --policy builtin/projects-read-only --json',
        asking,
      )
      const { secret, accessor } = JSON.parse(token)
      await site.write('.', { token: secret }, asking)
      const follow = 'constellation projects logs ticker --follow --tail all --json --token-file token'
      await asAdmin(asking, `(${follow} >lines 2>said || echo $? >code) </dev/null >/dev/null 2>&1 &`)
      await site.write('ticker', ticker(2))
      await site.command('deploy ./ticker')
      await site.command(`access token delete ${accessor}`, asking)
      const code = await eventually('the logs end', () => asAdmin(asking, 'cat code'))
      if (code.trim() !== '1') throw new Error(`the logs ended with ${code}`)
      const lines = (await asAdmin(asking, 'cat lines'))
        .trim()
        .split('\n')
        .map((line) => JSON.parse(line))
      const containers = Map.groupBy(lines, ({ node, version }) => `${node} ${version}`)
      if ([...containers.keys()].sort().join() !== 'n1 1,n1 2,n2 1,n2 2')
        throw new Error(`lines of ${[...containers.keys()]}`)
      for (const [name, own] of containers) {
        const wrong = own.findIndex(({ text, version }, i) => text !== `release ${version} tick ${i + 1}`)
        if (wrong >= 0) throw new Error(`line ${wrong + 1} of ${name} is "${own[wrong].text}"`)
      }
    },
  },
  {
    what: 'a version that fails shows its last lines, although the agent of the command restarts meanwhile',
    async play(site) {
      const [, , asking] = site.lab.hosts
      await site.write('ticker', ticker(3, 'echo no such table; exit 3'), asking)
      const restart = 'until grep -q ^Preparing said; do sleep 0.1; done; systemctl restart constellation'
      const deploy = 'constellation deploy ./ticker >said 2>&1 || echo "code $?" >>said'
      const said = await asking.must(`cd /home/admin; : >said; (${deploy}) & ${restart}; wait; cat said`)
      const expected = /still watching\n.*\n {2}no such table\nVersion 3 failed: .*exit code 3.*\ncode 1\n?$/s
      if (!expected.test(said)) throw new Error(said)
    },
  },
  {
    what: 'Ctrl-C ends only the watching',
    async play(site) {
      const [host] = site.lab.hosts
      await site.write('ticker', ticker(4))
      const interrupt = 'until grep -qs ^Preparing said; do sleep 0.1; done; kill -INT $!'
      const said = await host.must(
        `cd /home/admin; constellation deploy ./ticker >said 2>&1 & ${interrupt}; wait $! || echo "code $?" >>said; cat said`,
      )
      if (!/the cluster goes on.*\ncode 75/.test(said)) throw new Error(said)
      await eventually(
        'version 4 runs',
        async () => {
          const { summary } = JSON.parse(await site.command('projects ticker --json'))
          if (summary.version !== 4) throw new Error(summary.text)
        },
        180_000,
      )
    },
  },
]

/** The lines that the guide shows below a command. */
function outputIn(page: string, command: string): readonly string[] {
  const [, after = ''] = page.split(`\n$ ${command}\n`)
  const [shown = ''] = after.split(/^(?:\$ |```)/m)
  return shown.split('\n').filter((line) => line !== '' && line !== '…')
}

/** A line without what differs between two runs: times, and the chosen hosts. */
function form(line: string): string {
  return line.replace(/[\d.]+ (s|min)\b/, 'TIME').replace(/\bn\d\b/g, 'HOST')
}
