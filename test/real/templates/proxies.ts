import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { CADDY } from '../../../agent/features/templates/examples/caddy.ts'
import { HAPROXY } from '../../../agent/features/templates/examples/haproxy.ts'
import { NGINX } from '../../../agent/features/templates/examples/nginx.ts'

/** A real proxy whose files all lie in one folder. */
export interface RealProxy {
  readonly name: 'nginx' | 'haproxy' | 'caddy'
  /** The shipped template, on a port of loopback. */
  readonly template: string
  readonly out: string
  /** The options of `constellation template` that check a candidate. */
  readonly checkOptions: readonly string[]
  /** Command lines. `check` looks at `out`, and `serve` stays in the foreground. */
  readonly check: readonly string[]
  readonly serve: readonly string[]
  readonly reload: readonly string[]
  readonly env: Readonly<Record<string, string>>
}

export const PROGRAMS = { nginx: 'nginx', haproxy: 'haproxy', caddy: 'caddy' }

export function nginx(folder: string, port: number): RealProxy {
  const main = join(folder, 'nginx.conf')
  const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
    (kind) => `${kind}_temp_path ${folder}/${kind};`,
  )
  writeFileSync(
    main,
    `daemon off; pid ${folder}/nginx.pid; error_log stderr;\nevents {}\nhttp { access_log off; ${paths.join(' ')}\n  include *.site;\n}\n`,
  )
  const program = ['nginx', '-e', 'stderr']
  return {
    name: 'nginx',
    template: listening(NGINX, port),
    out: join(folder, 'nginx.site'),
    checkOptions: ['--check', `${program.join(' ')} -t -q -c {}`, '--included-by', main],
    check: [...program, '-t', '-q', '-c', main],
    serve: [...program, '-c', main],
    reload: [...program, '-c', main, '-s', 'reload'],
    env: {},
  }
}

export function haproxy(folder: string, port: number): RealProxy {
  const [out, pid] = [join(folder, 'haproxy.cfg'), join(folder, 'haproxy.pid')]
  return {
    name: 'haproxy',
    template: listening(HAPROXY, port).replace(/^ *(user|group) haproxy\n/gm, ''),
    out,
    checkOptions: ['--check', 'haproxy -c -q -f {}'],
    check: ['haproxy', '-c', '-f', out],
    // As Debian's unit runs and reloads it.
    serve: ['haproxy', '-W', '-db', '-f', out, '-p', pid, '-S', join(folder, 'haproxy.sock')],
    reload: ['sh', '-c', 'kill -USR2 "$(cat "$0")"', pid],
    env: {},
  }
}

export function caddy(folder: string, port: number): RealProxy {
  const out = join(folder, 'Caddyfile')
  const options = `{\n\tadmin unix/${folder}/caddy.sock\n\tauto_https off\n}\n`
  const file = ['--adapter', 'caddyfile', '--config', out]
  return {
    name: 'caddy',
    template: CADDY.replace('# Written', `${options}$&`)
      .replace('listen = ":8880"', `listen = ":${port}"`)
      .replace('{{ listen }} {\n', '$&\tbind 127.0.0.1\n'),
    out,
    checkOptions: ['--check', 'caddy validate --adapter caddyfile --config {}'],
    check: ['caddy', 'validate', ...file],
    serve: ['caddy', 'run', ...file],
    reload: ['caddy', 'reload', ...file],
    env: { HOME: folder },
  }
}

function listening(template: string, port: number): string {
  return template.replace(/listen = ":?8880"/, `listen = "127.0.0.1:${port}"`)
}
