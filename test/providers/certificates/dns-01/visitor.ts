import { Resolver } from 'node:dns/promises'
import type { Bind } from '../../public-dns/servers/bind.ts'

/** What BIND answers for a name: its addresses, or the code of the error. */
export function addressesOf(bind: Bind, name: string, family: 4 | 6 = 4): Promise<string> {
  const resolver = new Resolver({ timeout: 5000, tries: 2 })
  resolver.setServers([`127.0.0.1:${bind.port}`])
  return (family === 4 ? resolver.resolve4(name) : resolver.resolve6(name)).then(String, ({ code }) => code)
}

/** A client that asks for these names all the while. Its end answers the rounds that it made, and each answer without an address. */
export function askAllTheWhile(
  bind: Bind,
  names: readonly string[],
): () => Promise<{ rounds: number; lost: string[] }> {
  const seen = { rounds: 0, lost: new Set<string>() }
  let goesOn = true
  const asking = (async () => {
    for (let isLast = false; !isLast; seen.rounds++) {
      isLast = !goesOn
      for (const name of names) {
        const answer = await addressesOf(bind, name)
        if (answer.startsWith('E')) seen.lost.add(`${name} ${answer}`)
      }
    }
  })()
  return async () => {
    goesOn = false
    await asking
    return { rounds: seen.rounds, lost: [...seen.lost].sort() }
  }
}
