import { setTimeout as sleep } from 'node:timers/promises'
import type { ProjectSite } from '../projects/site.ts'
import type { Scene } from '../scenes.ts'
import { PEER } from './backups.ts'
import { ledgerScene } from './ledger.ts'

const MINUTE_MS = 60_000

export const SCHEDULE: Scene<ProjectSite> = ledgerScene(
  'a schedule runs once for each time, and once for the times that a downtime has missed',
  async (ledger, site) => {
    await ledger.backUp('--every 1m --at 03:00')
    await ledger.runs()
    const firstMs = Math.ceil((Date.now() + 20_000) / MINUTE_MS) * MINUTE_MS
    const reach = (minutes: number) => sleep(firstMs + minutes * MINUTE_MS - Date.now())
    await reach(1.7)
    await site.lab.onAll('systemctl stop constellation')
    await reach(3.05)
    await site.mend()
    await reach(4.7)
    await ledger.backUp('--every never')
    const minutes = (await ledger.stored(PEER))
      .map(({ time }) => Math.floor((Date.parse(time) - firstMs) / MINUTE_MS))
      .filter((minute) => minute >= 0)
    if (minutes.join() !== '0,1,3,4') throw new Error(`there are backups of the minutes ${minutes}`)
  },
)
