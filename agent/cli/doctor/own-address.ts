import { recall } from '../../cluster/own-address/record.ts'
import { survey } from '../../cluster/own-address/survey.ts'
import type { Config } from '../../config/types.ts'
import type { Finding } from '../../findings/finding.ts'
import { lackingFindings } from '../../findings/rules/own-address.ts'

/** The listen addresses that keep an agent with this configuration from starting. */
export async function examineAddresses(own: Config): Promise<readonly Finding[]> {
  return lackingFindings(await survey(own, await recall(own)), false)
}
