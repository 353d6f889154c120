// @long: run by `npm run test:long`

import { join } from 'node:path'
import t from 'tap'
import { parse } from 'yaml'
import { ROOT, source, writeTree } from '../../scripts/package/files.ts'
import { runCommand } from '../real/command.ts'
import { missingPrograms } from '../real/dns-tools.ts'

const ROLE = 'scripts/ansible/roles/constellation'
const member = (clusterId: string, peers: number, leader: string | null = 'x') => ({
  state: 'running',
  raft: { clusterId, leader, peers: Array(peers).fill({}) },
})
const ANSWERS: Readonly<Record<string, object | null>> = {
  new: { state: 'new', raft: {} },
  stopped: { state: 'stopped', raft: {} },
  mute: { state: 'running', raft: {} },
  silent: null,
  A: member('A', 3),
  leaderless: member('A', 3, null),
  B: member('B', 3),
  alone: member('C', 1),
  apart: member('D', 1),
}

/** What the hosts h0, h1, … answer, where "-" marks one that is not in the run, and what the role makes of it. */
const CASES: readonly (readonly [hosts: string, outcome: string | RegExp, replace?: true])[] = [
  ['new new new', 'founder h0, inviter h0, newcomers h0 h1 h2'],
  ['-new new -new', 'founder h1, inviter h1, newcomers h1'],
  ['new A A', 'founder , inviter h1, newcomers h0'],
  ['new -A -silent', 'founder , inviter h1, newcomers h0'],
  ['new leaderless -A', 'founder , inviter h2, newcomers h0'],
  ['alone new', 'founder , inviter h0, newcomers h1'],
  ['A A -silent', 'founder , inviter h0, newcomers '],
  ['-silent new new', /because h0 may belong/],
  ['new -stopped -new', /because h1 may belong/],
  ['new mute', /because h1 may belong/],
  ['alone -silent new', /because h1 may belong/, true],
  ['alone A A', /h0 formed a cluster of its own beside h1, h2/],
  ['alone A A', 'founder , inviter h1, newcomers h0', true],
  ['alone apart new', /several clusters: h0 \| h1/, true],
  ['A B new', /several clusters/, true],
]

t.test(
  'who founds, invites and joins',
  { skip: missingPrograms({ 'ansible-playbook': 'ansible' }) },
  async (t) => {
    const folder = t.testdir()
    const inventory: Record<string, object> = {}
    const plays = CASES.map(([words, , replace = false], i) => {
      const hosts = words.split(' ').map((word, j) => ({
        name: `c${i}h${j}`,
        isIn: word[0] !== '-',
        answer: ANSWERS[word.replace('-', '')],
      }))
      const varsOf = ({ name, isIn, answer }: (typeof hosts)[number]) => [
        name,
        isIn ? { _constellation_host: answer } : {},
      ]
      inventory[`c${i}`] = { hosts: Object.fromEntries(hosts.map(varsOf)) }
      const results = hosts
        .filter(({ isIn }) => !isIn)
        .map(({ name: item, answer }) =>
          answer ? { item, rc: 0, stdout: JSON.stringify(answer) } : { item, unreachable: true },
        )
      const msg = `{{ lookup('template', '${join(ROOT, ROLE)}/templates/cluster.yml.j2') | from_yaml }}`
      return {
        hosts: hosts.filter(({ isIn }) => isIn).map(({ name }) => name),
        gather_facts: false,
        vars: { constellation_group: `c${i}`, constellation_replace: replace, others: results },
        tasks: [{ debug: { msg }, run_once: true }],
      }
    })
    writeTree(folder, { 'inventory.json': JSON.stringify(inventory), 'plays.json': JSON.stringify(plays) })
    const { code, out, err } = await runCommand(
      'ansible-playbook',
      ['-c', 'local', '-i', 'inventory.json', 'plays.json'],
      {
        cwd: folder,
        env: { HOME: folder, LC_ALL: 'C.UTF-8', ANSIBLE_HOME: folder },
        timeoutMs: 120_000,
      },
    )
    t.equal(code, 0, 'the plays ran', { out, err })
    const printed = out.replaceAll(/c\d+h/g, 'h').match(/(?<==> )\{$.*?^\}/gms) ?? []
    for (const [i, [words, outcome]] of CASES.entries()) {
      const { problem, founder, inviter, newcomers } = JSON.parse(printed[i] ?? '').msg
      if (outcome instanceof RegExp) t.match(problem, outcome, words)
      else
        t.equal(
          `${problem}founder ${founder}, inviter ${inviter}, newcomers ${newcomers.join(' ')}`,
          outcome,
          words,
        )
    }
  },
)

t.test('the defaults, the argument specs and the reference agree', async (t) => {
  const { options } = parse(source(`${ROLE}/meta/argument_specs.yml`)).argument_specs.main
  const specs = Object.entries<{ default?: unknown }>(options)
  const defaults = specs.filter(([, spec]) => 'default' in spec).map(([name, spec]) => [name, spec.default])
  t.strictSame(parse(source(`${ROLE}/defaults/main.yml`)), Object.fromEntries(defaults))
  const named = new Set(source('docs/reference/fleets.md').match(/constellation_[a-z]+/g))
  t.same([...named].sort(), Object.keys(options).sort())
})
