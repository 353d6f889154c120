import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import type { Test } from 'tap'
import { runCli } from '../../../../../agent/run-cli.ts'
import { host } from '../api/fixtures.ts'
import { WITH_DB } from '../api/server.ts'
import { splitSiteWithTarget } from './split-site.ts'

export const RIGHT = { backups: { password: 'right' } }

/** Returns a Compose file whose line 9 has these settings. */
export function fileWith(settings: string, compose = WITH_DB): string {
  return `${compose}x-constellation: { deploy: { ${settings} } }\n`
}

/** The real commands, routes and scheduler, with the repositories of the model. */
export async function declaredSite(t: Test, repositories?: Parameters<typeof splitSiteWithTarget>[1]) {
  const site = await splitSiteWithTarget(t, repositories)
  const { store, root, world } = site
  const policy = () => store.backups.values.get('shop')
  /** Runs a command, on a terminal if there are answers. It types the next answer at each question. */
  const cli = async (args: readonly string[], answers?: string[]) => {
    const stdin = Object.assign(new PassThrough(), { isTTY: answers !== undefined, setRawMode: () => stdin })
    let shown = ''
    const write = (text: unknown): void => {
      shown += text
      if (/It is not shown|\[Y\/n\]|\[y\/N\]/.test(String(text))) stdin.write(`${answers?.shift()}\n`)
    }
    const screen = { isTTY: stdin.isTTY, write }
    const env = { CONSTELLATION_HTTP_ADDR: `unix://${root.socketPath}`, HOME: t.testdirName }
    return { code: await runCli(args, { env, stdin, stdout: screen, stderr: screen }), shown }
  }
  return {
    ...{ ...site, policy, cli },
    passwords: () => policy()?.targets.map(({ password }) => String(store.secretValue(password))),
    setSecret: (value: string, name = 'pw') => root(`PUT /api/v1/secrets/${name}`, value),
    command(compose: string, flags: readonly string[] = [], answers?: string[]) {
      const folder = t.testdir()
      writeFileSync(join(folder, 'compose.yaml'), compose)
      return cli(['deploy', folder, '--name', 'shop', '--detach', ...flags], answers)
    },
    /** Makes a backup to n3, and records it as a host does. */
    async runBackup(): Promise<void> {
      await site.backUp()
      const last = { isOk: true, text: '', node: 'n1', startedMs: 1, endedMs: 2 }
      const tasks = {
        [`backup/${policy()?.targets[0]?.id}/`]: { isRequested: false, last, lastOk: last, failures: 0 },
      }
      await site.write(`${store.prefixes.queues}backup/shop`, { running: null, tasks })
    },
    loseTarget(): void {
      world.nodes = [host('n1'), host('n2'), host('n3', { status: 'lost', isAlive: false })]
    },
  }
}
