import { resolve } from 'node:path'
import { Command, InvalidArgumentError } from 'commander'

/** The options of the suite; `commandLine` describes them. */
export interface Options {
  readonly rounds: number
  readonly seconds: number
  readonly warmUp: number
  readonly clients: readonly number[]
  readonly roles: readonly ('leader' | 'follower')[]
  readonly watchers: number
  readonly keys: number
  readonly writes: number
  readonly nodes: number
  readonly idle: number
  readonly deaths: number
  readonly kills: number
  readonly valueSizes: readonly number[]
  readonly keyCounts: readonly number[]
  readonly serviceCounts: readonly number[]
  readonly catalogSizes: readonly number[]
  readonly treeKeys: number
  readonly intervals: number
  readonly interval: number
  readonly executable: string
  readonly page: string | false
}

/** One part of the suite, and one section of the page. */
export interface Part {
  /** Programs that it runs. */
  readonly needs: readonly ('etcd' | 'consul' | 'serf' | 'wrk' | 'h2load' | 'ssh' | 'haproxy' | 'strace')[]
  /** Options that change its figures. The page states them. */
  readonly uses: readonly (keyof Options)[]
  /** Measures, and answers paragraphs and tables in Markdown. */
  run(options: Options): Promise<readonly string[]>
}

/** An argument that is a whole number above 0. */
export function count(text: string): number {
  if (!/^[1-9]\d{0,8}$/.test(text)) throw new InvalidArgumentError('Give a whole number above 0.')
  return Number(text)
}

/** Several of them with commas between, in rising order. */
export function counts(text: string): readonly number[] {
  return [...new Set(text.split(',').map(count))].sort((a, b) => a - b)
}

function roles(text: string): readonly string[] {
  const list = text.split(',')
  if (list.every((role) => role === 'leader' || role === 'follower')) return list
  throw new InvalidArgumentError('Give leader, follower or leader,follower.')
}

/** The parser of the command line, for parts with these names. */
export function commandLine(parts: readonly string[]): Command {
  const command = new Command('npm run bench --')
  return command
    .description(
      'Measures Constellation beside etcd, Consul, serf, ssh and HAProxy. Each part writes its section of the page as it ends.',
    )
    .addArgument(command.createArgument('[parts...]', 'default all').choices(parts))
    .option('--rounds <n>', 'turns of each side for one figure', count, 5)
    .option('--seconds <n>', 'length of a turn under load', count, 3)
    .option('--warm-up <seconds>', 'load before the first turn, while our code is compiled', count, 12)
    .option('--clients <a,b>', 'writes, reads, engine: clients at once', counts, [1, 64, 256])
    .option('--roles <a,b>', 'writes, reads: the nodes that are asked', roles, ['leader', 'follower'])
    .option('--watchers <n>', 'watch: watchers of one key', count, 5000)
    .option('--keys <n>', 'memory: keys in the store', count, 100_000)
    .option('--writes <n>', 'memory, engine: writes in all', count, 1_000_000)
    .option('--nodes <n>', 'membership, size: agents', count, 30)
    .option(
      '--idle <seconds>',
      'membership, size, disk, memory, idle-cpu: how long idle nodes are watched',
      count,
      30,
    )
    .option('--deaths <n>', 'membership: how often one is killed and one leaves', count, 3)
    .option(
      '--kills <n>',
      'failover: how often our leader is killed, if that is more than the rounds',
      count,
      100,
    )
    .option('--value-sizes <a,b>', 'scale: bytes of a value', counts, [100, 4096, 65_536, 524_288])
    .option('--key-counts <a,b>', 'scale: keys in the store', counts, [1000, 10_000, 100_000, 1_000_000])
    .option('--service-counts <a,b>', 'scale: services in the catalog', counts, [10, 100, 1000, 10_000])
    .option('--catalog-sizes <a,b>', 'services: services in the catalog', counts, [1000, 10_000])
    .option('--tree-keys <n>', 'deletion: keys below the prefix', count, 870_000)
    .option('--intervals <n>', 'outbox: intervals with a full outbox', count, 5)
    .option('--interval <seconds>', 'outbox: length of an interval', count, 10)
    .option('--executable <file>', 'the program (default: dist/constellation, built if it is old)', (file) =>
      resolve(file),
    )
    .option('--page <file>', 'the page to write', 'docs/internals/measurements.md')
    .option('--no-page', 'only print, even on a busy machine')
}
