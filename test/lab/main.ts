/* `npm run lab`: what a visitor sees of faults on three hosts. See docs/internals/testing/lab.md. */
import { chmodSync, copyFileSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { Command } from 'commander'
import { ROOT, run } from '../../scripts/package/files.ts'
import { keepUp } from './by-hand.ts'
import { CONTENDERS } from './contenders/all.ts'
import { Lab } from './lab.ts'
import { dockerHostsUnavailable } from './machines/docker-hosts.ts'

const options = new Command('npm run lab --')
  .option('--contender <name>', 'what to install', 'constellation')
  .option('--deb <file>', 'the package to install (default: build one)')
  .option('--bare', 'install nothing')
  .requiredOption('--keep <folder>', 'keep the lab up, and write a program into this folder that commands it')
  .parse()
  .opts()
const reason = dockerHostsUnavailable()
if (reason !== null) throw new Error(reason)
const contender = CONTENDERS.find(({ name }) => name === options.contender)
if (contender === undefined) throw new Error('no such contender')
const shared = mkdtempSync(join(tmpdir(), 'cst-lab-'))
chmodSync(shared, 0o755)
if (options.deb) copyFileSync(options.deb, join(shared, basename(options.deb)))
else
  await run(process.execPath, [
    join(ROOT, 'scripts/package/main.ts'),
    'deb',
    '--quick',
    '--arch',
    'amd64',
    '--output',
    shared,
  ])
const lab = await Lab.open(contender, shared)
try {
  if (!options.bare)
    await contender
      .install(lab)
      .then(() => lab.whole())
      .catch((error) => process.stderr.write(`${error.message}\n`))
  await keepUp(lab, { folder: options.keep, shared, play: async () => 'no rows yet' })
} finally {
  await lab.close()
  rmSync(shared, { recursive: true })
}
