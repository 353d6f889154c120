/* The applications of examples/, set up by the commands in their own first lines. All have their data on n1. */
import assert from 'node:assert/strict'
import { asAdmin, FLOATING_ADDRESS, quoted } from '../../lab.ts'
import { makeImages } from '../../machines/images.ts'
import { commandsOf, copyExamples, typeExample } from '../../projects/examples.ts'
import type { ProjectSite } from '../../projects/site.ts'
import { eventually, type Scene } from '../../scenes.ts'
import { Application } from '../../standby/application.ts'
import { announced } from '../../truth/announced.ts'
import { type Ask, CLIENTS, type Client } from './clients.ts'

/** These words are written before and after the backup. */
const EARLY = 'apricot'
const LATE = 'blueberry'
const REFUSED = /returned error: 40[13]/
/** More applications at a time would starve the agents, which share the processors with them. */
const AT_ONCE = 3

/** What `secrets set --generate --show` has printed, by application. */
const passwords = new Map<string, string>()

export const APPS: readonly Scene<ProjectSite>[] = [
  {
    what: 'each application is deployed with a standby and a domain',
    async play(site) {
      const [n1] = site.lab.hosts
      await copyExamples(n1)
      await forEach(site, async ({ name, images }) => {
        await makeImages(n1, ...images)
        // `--generate` would keep the password of an earlier group, and print nothing.
        await n1.run(`constellation secrets remove ${name}_password`)
        const [password = ''] = await typeExample(site, name)
        assert.match(password, /^\w{32}$/)
        passwords.set(name, password)
      })
    },
  },
  {
    what: 'each takes a write with its password, and refuses a wrong password, none, and a sign-up',
    play: (site) =>
      forEach(site, async (client) => {
        await client.write(await signIn(site, client), EARLY)
        await expectWords(site, client, [EARLY])
        const anonymous = visit(site, client)
        await assert.rejects(client.read(anonymous, EARLY), REFUSED)
        await assert.rejects(client.write(anonymous, LATE), REFUSED)
        await assert.rejects(async () => client.read(await signIn(site, client, 'wrong'), EARLY), REFUSED)
        if (client.signUp)
          await assert.rejects(client.signUp(anonymous), /returned error: 403|signup not enabled/)
      }),
  },
  {
    what: 'each is backed up, and takes another write',
    play: (site) =>
      forEach(site, async (client) => {
        for (const command of commandsOf(client.name).backup) await asAdmin(site.lab.hosts[0], command)
        await client.write(await signIn(site, client), LATE)
      }),
  },
  {
    what: 'each has both writes after a power cut of its holder',
    async play(site) {
      const [n1] = site.lab.hosts
      await Promise.all(
        CLIENTS.map(async ({ name }) => {
          using application = new Application(site, name)
          assert.equal((await application.armed()).holder.name, n1.name)
        }),
      )
      await n1.cutPower()
      await forEach(site, (client) => expectWords(site, client, [EARLY, LATE]))
    },
  },
  {
    what: 'each has only the first write after a restore',
    async play(site) {
      await site.mend()
      await forEach(site, async (client) => {
        await asAdmin(site.lab.hosts[2], `sudo constellation projects restore ${client.name} --yes`)
        await expectWords(site, client, [EARLY])
      })
    },
  },
]

/** Calls `act` for every application, and tells each result. @throws Error with the names of those for which it fails */
async function forEach({ options }: ProjectSite, act: (client: Client) => Promise<void>): Promise<void> {
  const waiting = CLIENTS.values()
  const failed: string[] = []
  const work = async (): Promise<void> => {
    for (const client of waiting) {
      const error = await act(client).then(() => null, String)
      options.tell(`${client.name}: ${error ?? 'done'}`)
      if (error !== null) failed.push(client.name)
    }
  }
  await Promise.all(Array.from({ length: AT_ONCE }, work))
  if (failed.length > 0) throw new Error(`it fails for ${failed.join(', ')}`)
}

/** Asks for the domain of an application at the floating address. `credentials` are words for curl. */
function visit({ lab }: ProjectSite, { name }: Client, credentials = ''): Ask {
  const domain = /--domain (\S+)/.exec(commandsOf(name).deploy.join(' '))?.[1]
  const curl = `curl -sS --fail-with-body -m 45 --resolve ${domain}:80:${FLOATING_ADDRESS} ${credentials}`
  return (path, words = '') =>
    announced(
      lab.enterVisitor,
      { site: `${domain}`, address: FLOATING_ADDRESS },
      lab.hosts[2].must(`${curl} ${words} ${quoted(`http://${domain}${path}`)}`),
    )
}

async function signIn(
  site: ProjectSite,
  client: Client,
  password = passwords.get(client.name) ?? '',
): Promise<Ask> {
  return visit(site, client, await client.signIn(password, visit(site, client)))
}

/** Waits until the application answers, and has exactly these of the two words. */
function expectWords(site: ProjectSite, client: Client, wanted: readonly string[]): Promise<void> {
  const look = async (): Promise<void> => {
    const ask = await signIn(site, client)
    for (const word of [EARLY, LATE]) {
      const text = await client
        .read(ask, word)
        .catch((error: Error) => (/returned error: 404/.test(error.message) ? '' : Promise.reject(error)))
      assert.equal(
        text.includes(word),
        wanted.includes(word),
        `for ${word} it answers ${JSON.stringify(text)}`,
      )
    }
  }
  return eventually(`${client.name} has ${wanted.join(' and ')}`, look, 180_000)
}
