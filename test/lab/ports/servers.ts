/* Gitea, BIND and Postfix, each with the client that people use for it. */
import assert from 'node:assert/strict'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Host } from '../../real/hosts/host.ts'
import { NEW_USER } from '../gitea/writer.ts'
import { FLOATING_ADDRESS, VISITOR_ADDRESS } from '../lab.ts'
import type { ProjectSite } from '../projects/site.ts'
import { type PortProbe, RELAY_REQUEST } from './probes.ts'
import { PortProject, withWebServer } from './project.ts'

const MAIL_ADDRESS = '10.0.0.63'
const REMOTE = `ssh://git@${FLOATING_ADDRESS}:2222/ada/notes.git`
const SSH =
  'ssh -F none -i key -o BatchMode=yes -o IdentitiesOnly=yes -o ConnectTimeout=5 -o ServerAliveInterval=3'
/** The host key of the first connection must stay the same wherever Gitea runs. */
const HOST_KEY = '-o UserKnownHostsFile=known -o StrictHostKeyChecking=accept-new'

/** A project that a real client uses. */
export interface UsedServer extends PortProject {
  /** Runs the client once. A server that stores something stores the word `id`. @throws Error unless the server acknowledges it */
  use(id: string): Promise<unknown>
  /** Returns a text with all the ids that the server has. */
  stored?(): Promise<string>
}

/** Gitea with its own ssh server on a forwarded port. */
export class GitServer extends PortProject implements UsedServer {
  readonly #folder = mkdtempDisposableSync(join(tmpdir(), 'cst-pushes-'))

  constructor(site: ProjectSite) {
    const environment = {
      GITEA__database__DB_TYPE: 'sqlite3',
      GITEA__database__SQLITE_JOURNAL_MODE: 'WAL',
      GITEA__security__INSTALL_LOCK: 'true',
      GITEA__server__START_SSH_SERVER: 'true',
      GITEA__server__SSH_LISTEN_PORT: '2022',
    }
    super(site, {
      name: 'git',
      service: { image: 'gitea/gitea:1.25', environment, ports: ['3000:3000', '2222:2022'] },
      data: ['/data'],
      webPort: 3000,
      probes: [{ name: 'ssh', kind: 'greeting', address: FLOATING_ADDRESS, port: 2222, expected: /^SSH-2/ }],
    })
  }

  /** Creates a user with an ssh key, and a repository on either side. */
  async signUp(): Promise<void> {
    const token = /\b[0-9a-f]{40}\b/.exec(await this.exec('server', NEW_USER, 'git'))?.[0]
    const key =
      await this.#inFolder(`git init -q; git config user.name Ada; git config user.email ada@example.com
      ssh-keygen -q -t ed25519 -N '' -C ada -f key; cat key.pub`)
    const headers = `-H 'Host: ${this.probes.route.name}' -H 'Authorization: token ${token}'`
    for (const [path, body] of Object.entries({ keys: { title: 'ada', key }, repos: { name: 'notes' } }))
      await this.asVisitor(
        `curl -sS --fail-with-body ${headers} --json '${JSON.stringify(body)}' ${FLOATING_ADDRESS}/api/v1/user/${path}`,
      )
  }

  /** Each commit has a branch of its own and no parent, so that a later push cannot bring a lost one back. */
  use(id: string): Promise<string> {
    return this.#inFolder(`echo ${id} >note; git add note
      git push -q ${REMOTE} $(git commit-tree -m ${id} $(git write-tree)):refs/heads/${id}`)
  }

  stored(): Promise<string> {
    return this.#inFolder(`rm -rf copy; git -c transfer.fsckObjects=true clone -q --mirror ${REMOTE} copy
      git -C copy log --all --format=%s`)
  }

  #inFolder(command: string): Promise<string> {
    return this.asVisitor(`cd ${this.#folder.path}; export GIT_SSH_COMMAND='${SSH} ${HOST_KEY}'; ${command}`)
  }

  override [Symbol.dispose](): void {
    super[Symbol.dispose]()
    this.#folder.remove()
  }
}

/** BIND, whose answer says where it sees the question come from. At an own address, that must be the visitor. */
export class NameServer extends PortProject implements UsedServer {
  constructor(site: ProjectSite, ownAddress?: string) {
    const target = {
      address: ownAddress ?? FLOATING_ADDRESS,
      port: 53,
      expected: ownAddress ? /^visitor$/ : /^(visitor|other)$/,
    }
    const bound: PortProbe = { name: 'DNS bound to the address', kind: 'dns-one-port', ...target, port: 54 }
    super(site, {
      name: 'dns',
      service: {
        image: 'bind9:9.18',
        command: withWebServer('named -n 1', 80),
        ports: ['53:53', '53:53/udp', ...(ownAddress ? [`${ownAddress}:54:53/udp`] : [])],
      },
      data: ['/var/cache/bind'],
      webPort: 80,
      ...(ownAddress && { ownAddress }),
      probes: [
        { name: 'DNS', kind: 'dns', ...target },
        { name: 'DNS from one port', kind: 'dns-one-port', ...target },
        ...(ownAddress ? [bound] : []),
      ],
    })
  }

  /** Asks over UDP from a new and from a fixed source port, and over TCP. */
  async use(): Promise<void> {
    const [probe] = this.probes.ports
    assert.ok(probe)
    for (const way of ['+notcp', `-b ${VISITOR_ADDRESS}#5300`, '+tcp']) {
      const answer = await this.asVisitor(`dig +short +tries=1 ${way} @${probe.address} who.test TXT`)
      assert.match(answer.replaceAll('"', ''), probe.expected)
    }
  }
}

/** Postfix at an own address. Its probe asks it to relay, and must be refused under the visitor's address each time. */
export class MailServer extends PortProject implements UsedServer {
  constructor(site: ProjectSite) {
    const expected = new RegExp(`^554 .*seen from ${VISITOR_ADDRESS}$`)
    super(site, {
      name: 'mail',
      service: { image: 'postfix:3.10', command: withWebServer('master -w', 80), ports: ['25:25'] },
      data: ['/var/mail', '/var/spool/postfix'],
      webPort: 80,
      ownAddress: MAIL_ADDRESS,
      probes: [{ name: 'SMTP', kind: 'relay', address: MAIL_ADDRESS, port: 25, expected }],
    })
  }

  use(id: string): Promise<string> {
    return this.asVisitor(`printf 'Subject: ${id}\\r\\n\\r\\nHello\\r\\n' |
      curl -sS -m 10 -T - --mail-from a@visitor.test --mail-rcpt ada@example.com smtp://${MAIL_ADDRESS}/visitor.test`)
  }

  /** Shows that the probe can fail: Docker's proxy hides a client on the project's host, and Postfix accepts any recipient from it. */
  async requireRelayFor(holder: Host): Promise<void> {
    const dialogue = `exec 3<>/dev/tcp/127.0.0.1/25; read -u3; while read line; do echo "$line" >&3; read -u3; done; echo "$REPLY"`
    const commands = RELAY_REQUEST.map((line) => `${line}\r\n`).join('')
    assert.match(await holder.must(`timeout 20 bash -c '${dialogue}'`, commands), /^250 /)
  }

  /** Only the mails whose `Received` header has the visitor's address count. */
  stored(): Promise<string> {
    return this.exec('server', `grep -lF '[${VISITOR_ADDRESS}]' /var/mail/new/* | xargs grep -h ^Subject`)
  }
}
