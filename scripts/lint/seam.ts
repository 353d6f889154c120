/* The simulated world of the tests replaces modules of Node (docs/internals/adr/0091-the-seam-is-node.md). These rules keep the product within them. */

/** Modules of Node that the world replaces, or that touch nothing outside the process. */
const WITHIN = new Set([
  ...[
    'child_process',
    'crypto',
    'dgram',
    'dns',
    'dns/promises',
    'ffi',
    'fs',
    'fs/promises',
    'http',
    'https',
    'net',
    'os',
  ],
  ...['perf_hooks', 'timers/promises', 'tls'],
  ...[
    'assert',
    'assert/strict',
    'async_hooks',
    'buffer',
    'diagnostics_channel',
    'events',
    'module',
    'path',
    'path/posix',
    'querystring',
  ],
  ...[
    'readline',
    'readline/promises',
    'sea',
    'stream',
    'stream/consumers',
    'stream/promises',
    'string_decoder',
  ],
  ...['tty', 'url', 'util', 'v8', 'vm', 'worker_threads', 'zlib'],
])
/** Code that runs as a program of its own, as root, and needs more of the kernel than the world has. */
const HELPERS = /^providers\/networks\/link\//
/** Files that the world cannot run. A scene fails if it gets to one of them. */
const BEYOND = [
  'agent/cli/remote/login.ts',
  'agent/cli/remote/relay.ts',
  'agent/commit.ts',
  'agent/features/projects/cli/exec/terminal.ts',
  'agent/telemetry/cpu-profile.ts',
  'discovery/health/probes/h2-probe.ts',
  'providers/floating-address/connections.ts',
  'runtime/file-lock.ts',
]
/** Files whose call of `execFileSync` the world imitates. */
const WAITING = ['providers/restic/helper/excluded.ts']
/** Files whose state only saves work, so that processes may share it. */
const CACHES = [
  'agent/http/filter/regex.ts',
  'consensus/state/binary-record.ts',
  'discovery/health/probes/docker-modem.ts',
  'providers/compose/parsing.ts',
  'providers/projects/model/ports/fates.ts',
  'runtime/garbage.ts',
]

const MODULE = /(?:^(?!import type ).* from |(?<!typeof )import\(|getBuiltinModule\()'node:([\w/]+)'/gm
const WAITS_FOR_PROGRAM = /\b(spawn|exec|execFile)Sync\(/
/** A variable of a module, or a constant with a queue or a map that starts empty. A `WeakMap` belongs to the owners of its keys. */
const STATE =
  /^(?:export )?(?:let (\w+)|const (\w+)[^=\n]*= new (?:(?:Map|Set)(?:<.*>)?\(\)|Agent|SerialQueue|Semaphore|Listeners|CoarseTimers))/gm

/**
 * Returns one line for each way out of the world, and for each state that its processes would share.
 * @param ofEachProcess by file, the constants of which the world gives each process its own
 */
export function* seamProblems(
  sources: ReadonlyMap<string, string>,
  ofEachProcess: Readonly<Record<string, readonly string[]>>,
): Iterable<string> {
  for (const [file, text] of sources) {
    if (HELPERS.test(file) || BEYOND.includes(file) || file.startsWith('agent/ui/page/')) continue
    for (const [, name = ''] of text.matchAll(MODULE))
      if (!WITHIN.has(name)) yield `${file} uses node:${name}, which the simulated world does not replace`
    if (WAITS_FOR_PROGRAM.test(text) && !WAITING.includes(file))
      yield `${file} waits for a program, which the simulated world cannot: use spawn or execFile`
    for (const [, variable, constant] of CACHES.includes(file) ? [] : text.matchAll(STATE)) {
      const name = variable ?? constant ?? ''
      if (!ofEachProcess[file]?.includes(name))
        yield `${file} keeps state in ${name}, which simulated agents would share: give it an owner, or list it in test/world/node/state.ts`
    }
  }
}
