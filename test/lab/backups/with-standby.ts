import { until } from '../../until.ts'
import type { ProjectSite } from '../projects/site.ts'
import { demand } from '../projects/vault.ts'
import type { Scene } from '../scenes.ts'
import { Application } from '../standby/application.ts'
import { ON_THE_PAIR } from '../standby/gitea.ts'
import { ledgerScene, MOUNTS } from './ledger.ts'
import { S3 } from './nas.ts'

const NAME = 'paired-ledger'

export const WITH_STANDBY: readonly Scene<ProjectSite>[] = [
  ledgerScene(
    'a project with a standby is verified and restored, and a snapshot undoes the restore',
    async (ledger, site) => {
      using pair = new Application(site, NAME)
      await ledger.deploy(`${ON_THE_PAIR} --takeover manual`, Object.keys(MOUNTS).slice(0, 2))
      await ledger.setSecret(S3)
      await ledger.write('saved')
      await ledger.add(S3, '--every never')
      demand(await ledger.backUp('--verify'), /, and got healthy/)
      await ledger.write('replaced')
      await ledger.restore()
      await ledger.demandWord('saved')
      const [replaced] = await pair.snapshots('replaced')
      await ledger.restore(`--snapshot ${replaced}`)
      await ledger.demandWord('replaced')
      pair.watch.requireOneWriter()
    },
    NAME,
  ),
  ledgerScene(
    'it is restored while its holder is dead, and that host returns as the standby',
    async (ledger, site) => {
      const [n1, n2] = site.lab.hosts
      using pair = new Application(site, NAME)
      await n2.cutPower()
      await until(() => site.lab.contender.isGone(n1, n2), { within: 60_000, why: 'n2 is declared dead' })
      await ledger.restoreAfterLoss()
      await ledger.demandWord('saved')
      await site.mend()
      await site.command(`deploy ./${NAME} --takeover auto`)
      await pair.armed()
      await ledger.command(`projects move ${NAME} n2 --yes`)
      await ledger.demandWord('saved')
      pair.watch.requireOneWriter()
    },
    NAME,
  ),
]
