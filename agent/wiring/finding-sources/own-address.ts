import { ok } from '../../findings/finding.ts'
import { lackingFindings, movedFindings } from '../../findings/rules/own-address.ts'
import type { FindingSource } from '../../findings/source.ts'
import type { ConsensusParts } from '../consensus.ts'

/** Whether the host still has its addresses, and what a move has led to. */
export function ownAddressSources({ address, config, client }: ConsensusParts): readonly FindingSource[] {
  if (address === null) return []
  return [
    {
      find: async () => {
        const { former, record } = address
        const isLost = former !== null && record !== null && client.status().leader === null
        const moved = isLost ? movedFindings(config.node.name, former, record.ip) : []
        return [...lackingFindings(await address.survey(), true), ...moved]
      },
      summaries: () => {
        const { ip, configured } = address.record ?? {}
        if (ip === configured) return []
        return [ok('mesh', `the agent uses ${ip} in place of ${configured}, which its configuration names`)]
      },
    },
  ]
}
