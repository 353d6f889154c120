import { existsSync } from 'node:fs'
import { rm, writeFile } from 'node:fs/promises'
import { ip } from '../floating-address/ip.ts'
import { INNER_RANGE } from './port.ts'
import { runTool } from './programs.ts'
import { CHAIN_PREFIX, CHAINS, FIRST_JUMPS, type Rules, TABLES, type Table } from './rules.ts'

const ROUTE = `local ${INNER_RANGE} dev lo table local`

/** The rules and the local route of forwarded ports in the kernel. Its methods throw errors with a message for the operator. */
export class KernelRules {
  readonly #mark: string
  #written: Rules | null = null

  /** @param mark the result of `forwardingMark` */
  constructor(mark: string) {
    this.#mark = mark
  }

  /**
   * Writes the rules if they have changed, if another program has removed some, or if it has added NAT rules behind the last or before the first.
   * @param wanted is told whether packets may have passed without the rules that were written last
   */
  async keep(wanted: (wereLost: boolean) => Rules): Promise<void> {
    const [found, isRouted] = await Promise.all([readRules(), hasRoute()])
    const wereLost = TABLES.some(
      (table) => found[table].filter(isOurs).length !== this.#written?.[table].length,
    )
    const rules = wanted(wereLost)
    const areInPlace = ['PREROUTING ', 'OUTPUT '].every((chain) => {
      const present = found.nat.filter((rule) => rule.startsWith(chain))
      const first = FIRST_JUMPS.find((jump) => jump.startsWith(chain) && rules.nat.includes(jump))
      return isOurs(present.at(-1) ?? '') && (first === undefined || present[0] === first)
    })
    if (isRouted && !wereLost && areInPlace && JSON.stringify(rules) === JSON.stringify(this.#written)) return
    await writeFile(this.#mark, '')
    if (!isRouted) await ip([`route replace ${ROUTE}`])
    await replaceRules(found, rules)
    this.#written = rules
  }

  /** Removes the rules and the route, including those of a crashed agent. */
  async remove(): Promise<void> {
    if (!existsSync(this.#mark)) return
    if (await hasRoute()) await ip([`route delete ${ROUTE}`])
    await replaceRules(await readRules(), { nat: [], raw: [], mangle: [] })
    await rm(this.#mark, { force: true })
  }
}

function isOurs(rule: string): boolean {
  return rule.includes(CHAIN_PREFIX)
}

async function hasRoute(): Promise<boolean> {
  return (await ip([`route show table local ${INNER_RANGE}`])).flat().length > 0
}

async function readRules(): Promise<Rules> {
  const read = async (table: Table): Promise<readonly string[]> =>
    (await runTool('iptables-nft-save', ['-t', table])).match(/(?<=^-A ).*/gm) ?? []
  // Few hosts need `mangle`, so one whose table cannot be read still forwards its ports.
  const [nat, raw, mangle] = await Promise.all([read('nat'), read('raw'), read('mangle').catch(() => [])])
  return { nat, raw, mangle }
}

/** Replaces our rules, in one transaction for each table. A table without any loses our chains too. */
async function replaceRules(found: Rules, wanted: Rules): Promise<void> {
  const commands = (table: Table): readonly string[] =>
    wanted[table].length === 0
      ? CHAINS.map((chain) => `-X ${chain}`)
      : wanted[table].map((rule) => `${FIRST_JUMPS.includes(rule) ? '-I' : '-A'} ${rule}`)
  const isUsed = wanted.mangle.length > 0 || found.mangle.some(isOurs)
  const lines = TABLES.filter((table) => table !== 'mangle' || isUsed).flatMap((table) => [
    `*${table}`,
    ...CHAINS.map((chain) => `:${chain} - [0:0]`),
    ...found[table]
      .filter((rule) => isOurs(rule) && !rule.startsWith(CHAIN_PREFIX))
      .map((rule) => `-D ${rule}`),
    ...commands(table),
    'COMMIT\n',
  ])
  await runTool('iptables-nft-restore', ['--noflush'], lines.join('\n'))
}
