import { setTimeout as sleep } from 'node:timers/promises'
import type { ProjectDetail } from '../../../agent/features/projects/api/answers.ts'
import type { Finished } from '../../real/command.ts'
import type { Host } from '../../real/hosts/host.ts'
import { api } from '../contenders/constellation.ts'
import { PROJECTS_DIR, quoted } from '../lab.ts'
import type { ProjectSite } from '../projects/site.ts'
import { demand } from '../projects/vault.ts'
import { eventually, type Scene } from '../scenes.ts'
import { ProjectBackups } from './backups.ts'
import { type LabTarget, Nas } from './nas.ts'

/** It takes its time to start and to stop, so that a fault can meet each step. Its last write makes a backup take a second pass. */
const PROGRAM = `rm -f /tmp/up; trap 'sleep 1.5; touch -c $$NOTES; exit' QUIT; sleep 1; touch /tmp/up; sleep 1d & wait`
/** The mount of each kind of data, and the file that the scenes write there. */
export const MOUNTS = {
  'db:/volume': '/volume/note',
  './files:/folder': '/folder/note',
  '/srv/ledger:/absolute': '/absolute/note',
  '/srv/ledger.conf:/single': '/single',
}
/** The container with which a peer stores backups stays for a while, to serve the next call. */
const LEFTOVERS = `pgrep -ax restic || :; pgrep -ax ssh || :
  docker ps -a --no-trunc -f name=constellation-restic --format '{{.Names}} {{.Command}}' | grep -v serveStore || :
  { docker ps -a; docker volume ls; docker network ls; ls ${PROJECTS_DIR}; } | grep -e -verify- || :
  find /srv -maxdepth 1 -name '*restor*'; find /run/constellation /var/lib/constellation -path '*/backup-spool/*' -o -path '*/backup-secrets/*'`
const TRIES_MAX = 8

/** A small project that starts quickly. It is deployed on n2, and n1 watches it. */
export class Ledger extends ProjectBackups {
  async deploy(flags: string, volumes = Object.keys(MOUNTS)): Promise<void> {
    const healthcheck = { test: 'test -f /tmp/up', interval: '1s', retries: 60 }
    const app = {
      image: 'nginx',
      command: ['sh', '-c', PROGRAM],
      healthcheck,
      volumes,
      secrets: ['pin'],
      environment: { NOTES: '$NOTES' },
    }
    const notes = Object.entries(MOUNTS).flatMap(([mount, file]) => (volumes.includes(mount) ? file : []))
    await this.site.write(this.name, {
      'compose.yaml': JSON.stringify({
        services: { app },
        volumes: { db: {} },
        secrets: { pin: { external: true } },
      }),
      '.env': `NOTES="${notes.join(' ')}"`,
    })
    await this.command('secrets set pin', '1234')
    await this.site.command(`deploy ./${this.name} ${flags}`)
  }

  detail(name = this.name): Promise<ProjectDetail> {
    return api(this.site.lab.hosts[0], `projects/${name}`)
  }

  /** Waits until it is healthy on one host, with no backup or restore under way. Returns that host. */
  runs(): Promise<Host> {
    const look = async (): Promise<Host> => {
      const { copies, move, backups } = await this.detail()
      const ready = copies.find(({ state, running }) => state === 'ready' && running)
      if (!ready || move || backups?.running)
        throw new Error(JSON.stringify([copies, move, backups?.running]))
      const hosts = Object.keys(await this.site.running(this.name)).join()
      if (hosts !== ready.node) throw new Error(`it has containers on "${hosts}"`)
      return this.site.lab.host(hosts)
    }
    return eventually(`${this.name} runs`, look, 90_000)
  }

  async exec(command: string): Promise<string> {
    const container = `$(docker ps -q -f label=com.docker.compose.project=${this.name})`
    return (await this.runs()).must(`docker exec ${container} sh -ec ${quoted(command)}`)
  }

  /** Writes a word to each of its places, and new random data to its volume. */
  async write(word: string, megabytes = 5): Promise<void> {
    await this.exec(
      `echo ${word} | tee $NOTES; dd if=/dev/urandom of=/volume/ballast bs=1M count=${megabytes}`,
    )
  }

  /** @throws Error unless it runs with its secret, and has this word in each place */
  async demandWord(word: string): Promise<void> {
    const found = await this.exec('for file in $NOTES; do grep . $file; done; cat /run/secrets/pin')
    demand(found, new RegExp(`^(${word}\n)+1234$`))
  }

  /**
   * Types a command, and causes a fault when its progress matches `step`. The progress is published once a second, so the command is
   * repeated if it has skipped the step. `fault` gets the line of progress.
   */
  async disturb(
    words: string,
    step: RegExp,
    fault: (progress: string) => Promise<unknown>,
  ): Promise<Finished> {
    for (let tries = 0; tries < TRIES_MAX; tries++) {
      const ended = this.attempt(`projects ${words} --yes`)
      while ((await Promise.race([ended, sleep(50, null)])) === null) {
        const { move, backups } = await this.detail()
        const progress = move ? `${move.step}: ${move.text}` : (backups?.running?.text ?? '')
        if (!step.test(progress)) continue
        await fault(progress)
        return this.told(`at "${progress}"`, await ended)
      }
      const { code, out } = await ended
      if (code !== 0) throw new Error(`"${words}" has failed without a fault:\n${out}`)
      await this.runs()
    }
    throw new Error(`"${words}" never shows ${step}`)
  }

  /** Prints how a command has ended. */
  told(when: string, finished: Finished): Finished {
    const { code, out, ms } = finished
    this.site.options.tell(
      `${when}: exit code ${code} after ${Math.round(ms / 1000)} s: ${/^Failed: .*/m.exec(out)?.[0] ?? out.trim().split('\n').at(-1)}`,
    )
    return finished
  }

  /** Waits until it runs, and no host has a process, container or file of a run that has ended. */
  async recovers(): Promise<void> {
    await this.site.voters()
    await this.runs()
    await eventually('nothing is left over', async () =>
      demand((await this.site.lab.onAll(LEFTOVERS)).join('\n'), /^\s*$/),
    )
  }

  /** Returns the complete backups of a target, as plain restic lists them. */
  async stored(target: LabTarget): Promise<{ id: string; time: string }[]> {
    return JSON.parse(await this.restic(target, '--no-lock snapshots --json --tag complete'))
  }

  /** @throws Error unless, after `faults`, the target has its earlier backups whole, and a new one leaves no lock or incomplete snapshot */
  async keepsBackups(target: LabTarget, faults: () => Promise<void>): Promise<void> {
    const earlier = await this.stored(target)
    await faults()
    await this.recovers()
    await this.restic(target, '--no-lock check --read-data')
    await this.backUp()
    const all = await this.restic(target, '--no-lock snapshots --json')
    if (earlier.some(({ id }) => !all.includes(id))) throw new Error(`a backup is gone: ${all}`)
    if (all.includes('"incomplete"')) throw new Error(`an incomplete snapshot is left: ${all}`)
    demand(await this.restic(target, '--no-lock -q list locks'), /^$/)
  }
}

/** Returns a scene that is played with the project of this name. */
export function ledgerScene(
  what: string,
  play: (ledger: Ledger, site: ProjectSite) => Promise<unknown>,
  name = 'ledger',
): Scene<ProjectSite> {
  return { what, play: async (site) => play(new Ledger(site, name, await Nas.of(site.lab)), site) }
}

/** @throws Error unless the command has failed with this message */
export function demandFailure({ code, out }: Finished, message: RegExp): void {
  if (code !== 1) throw new Error(`exit code ${code} instead of 1:\n${out}`)
  demand(out, message)
}
