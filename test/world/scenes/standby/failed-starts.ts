/* A standby that could not start its project, and starts that fail all the same. */

import { appendFile, readFile } from 'node:fs/promises'
import t from 'tap'
import { until } from '../../../until.ts'
import type { Process } from '../../kernel/process.ts'
import { said, shows } from '../../operator.ts'
import { APP, APPLICATION } from '../../programs/application.ts'
import { dockerOf } from '../../programs/docker/docker.ts'
import { registryOf } from '../../programs/docker/registry.ts'
import { ledgerFile, ON_THE_PAIR, withLedger } from './ledger.ts'

const STARTS = '/volume/starts'
const TAKEN = /port 8071\/tcp is in use by the container "squatter"/

t.test('a standby fetches a pruned image again, and with a taken port gets no switchover', async (t) => {
  await withLedger(async (ledger) => {
    const [n1, n2, n3] = ledger.servers
    const docker = dockerOf(n3.host)
    dockerOf(n1.host).addImage('own:1', { ...APPLICATION, files: { '/own': '' } })
    await ledger.deploy(ledgerFile(1, { image: 'own:1', ports: ['8071:80'] }), ON_THE_PAIR)
    await ledger.armed()
    const { process } = ledger.instance('db', n2).container
    const tag = async () => /[^"]*\/own:[^"]*/.exec(JSON.stringify(await docker.ask('GET /images/json')))?.[0]
    await docker.ask(`DELETE /images/${await tag()}?force=true`)
    await docker.ask('DELETE /networks/shop_default')
    const Image = await until(() => docker.networks().includes('shop_default') && tag(), {
      within: 60_000,
      why: 'the standby has the image and the network again',
    })

    await docker.run('squatter', {
      Image,
      HostConfig: { PortBindings: { '80/tcp': [{ HostPort: '8071' }] } },
    })
    for (const words of ['projects shop', 'status', 'what-if n2']) await shows(n1, words, TAKEN)
    for (const words of ['projects move shop n3', 'drain n2'])
      t.match(await said(n1, words), new RegExp(`${TAKEN.source}.*exit 1$`), `"${words}" names the port`)
    await n1.must('uncordon n2')
    await docker.ask('DELETE /containers/squatter?force=true')
    await ledger.armed()
    t.equal(process?.ending, null, 'the project was never stopped')
  })
})

for (const [kind, flags] of Object.entries({ 'with a standby': ON_THE_PAIR, 'without a standby': '--on n2' }))
  t.test(`${kind}, a move and a restore go back when their start fails`, async (t) => {
    await withLedger(async (ledger, world) => {
      const [n1] = ledger.servers
      let fails = (_starts: string): boolean => false
      // It notes the host of each start in its data, and then ends if the scene dislikes them.
      const fragile = async (args: readonly string[], process: Process): Promise<number> => {
        if (args[0] === 'serve') await appendFile(STARTS, ` ${process.host.name}`)
        const isBroken = args[0] === 'serve' && fails(await readFile(STARTS, 'utf8'))
        return isBroken ? 1 : APPLICATION.programs['/bin/app'](args, process)
      }
      registryOf(world).push(APP, { ...APPLICATION, programs: { '/bin/app': fragile } })
      const goesBack = async (words: string, aftermath: string, starts: string): Promise<void> => {
        t.match(
          await said(n1, `projects ${words} --yes`),
          new RegExp(`${aftermath} again.*exit 1$`),
          `"${words}" goes back`,
        )
        t.equal(await until(() => ledger.load('db', STARTS)), starts, 'it has the newest data')
      }
      await ledger.deploy(ledgerFile(1, { restart: 'no' }), flags)
      fails = (starts) => starts.endsWith('n3')
      await goesBack('move shop n3', 'it runs on n2', ' n2 n3 n2')

      await ledger.deploy(ledgerFile(2, { restart: 'no' }))
      await n1.must('projects backup shop --to n1 --verify-every never --yes')
      await until(() => ledger.store('db', STARTS, 'later').then(() => true))
      fails = (starts) => !starts.startsWith('later')
      await goesBack('restore shop', 'version 2 runs on n2', 'later n2')
      if (flags === ON_THE_PAIR)
        await goesBack('rollback shop --with-data', 'version 2 runs on n2', 'later n2 n2')
    })
  })
