import { execFile } from 'node:child_process'
import { chmodSync, readFileSync } from 'node:fs'
import { promisify } from 'node:util'
import t, { type Test } from 'tap'
import { restoreFlags, writeParts } from '../../../providers/restic/restore.ts'

/**
 * Runs the shell code of a restore around a download that ends once a sync has begun, and returns the order of events.
 * No disk can be told to fail a single sync, so a script stands in for that program.
 */
async function restore(t: Test, { first = ':', last = ':' }) {
  const sync = `#!/bin/sh
    [ "$*" = '--file-system /written' ] || exit 64
    if [ -s events ]; then echo last >>events; ${last}; else echo first >>events; ${first}; fi`
  const cwd = t.testdir({ sync })
  chmodSync(`${cwd}/sync`, 0o755)
  const download = 'until [ -s events ]; do sleep 0.01; done; echo downloaded >>events'
  const run = async ({ before = '', after = '' }) => {
    const script = ['PATH=$PWD:$PATH', before, download, after].join('\n')
    await promisify(execFile)('sh', ['-c', script], { cwd, timeout: 20_000 })
    return 0
  }
  await writeParts(run, 'id', [{ place: { volume: 'data' }, path: 'data' }], () => {})
  return readFileSync(`${cwd}/events`, 'utf8')
}

t.test('a restore syncs during its download and after it', async (t) => {
  t.match(await restore(t, {}), /^first\n.*downloaded\nlast\n/s)
})

t.test('any sync that fails makes the restore fail', async (t) => {
  const outlast = 'until grep -q downloaded events; do sleep 0.2; done'
  await t.rejects(restore(t, { first: 'exit 5' }), { code: 5 })
  await t.rejects(restore(t, { first: `${outlast}; exit 5` }), { code: 5 })
  await t.rejects(restore(t, { last: 'exit 5' }), { code: 5 })
})

t.test('a restic that can leaves the labels of SELinux to the host', async (t) => {
  t.same(
    ['0.9.6', '0.17.3', '', '0.18.0', '1.0.0'].map((version) => restoreFlags(version, false).join()),
    ['', '', '', '--exclude-xattr=security.selinux', '--exclude-xattr=security.selinux'],
  )
})
