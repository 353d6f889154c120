import { p95Text } from '../../../../providers/projects/figures/durations.ts'
import { sizeText } from '../../../../runtime/text.ts'
import { listed } from '../../../../runtime/words.ts'
import { type ClientOptions, connect, printBody } from '../../../cli/client-command.ts'
import type { CliIo } from '../../../cli/io.ts'
import { paragraphs, renderTable } from '../../../cli/table.ts'
import type { Figures, FiguresList, ProjectFigures } from '../contract/figures.ts'
import { hostAnswerOf, pathOf } from './calls.ts'
import { cliFailure } from './errors.ts'

type Metric = keyof Figures['series']

const BARS = '▁▂▃▄▅▆▇█'
/** The scale of a CPU chart reaches at least this percentage, so that the noise of an idle container does not look like load. */
const CPU_SCALE_MIN = 5
const LEGEND =
  'Charts and counts cover 24 hours. 100% CPU is one core. P95 is the time within which 95% of the answers came.'

/** Runs `projects top`, which shows the CPU, memory, data, restarts and requests of projects. @throws CliError */
export async function runTop(io: CliIo, name: string | undefined, options: ClientOptions): Promise<void> {
  const api = await connect(options, io)
  const response = await api.send(
    name === undefined ? '/api/v1/figures' : pathOf(name, options.json ? 'figures' : 'figures?step=1h'),
  )
  const answer = hostAnswerOf<FiguresList | ProjectFigures>(api, response)
  if (options.json) return printBody(io, response.body)
  if (!answer.isOn)
    throw cliFailure(
      'figures are off; turn them on with `sudo constellation settings set projects.figures true`',
    )
  io.print(topLines(answer))
  if (answer.silentHosts.length > 0)
    io.note(`warning: no answer from ${listed(answer.silentHosts)}, whose figures are missing`)
  for (const { nodes, text } of answer.notes) io.note(`warning: on ${listed(nodes)}: ${text}`)
}

/** Returns the tables of resource usage that `projects top` prints, for all projects or for one. */
export function topLines(answer: FiguresList | ProjectFigures): readonly string[] {
  const tables = paragraphs('projects' in answer ? [listTable(answer)] : projectTables(answer))
  if (tables.length > 0) return [...tables, '', LEGEND]
  return ['projects' in answer ? 'no projects' : `no figures of "${answer.name}" yet`]
}

function listTable({ projects }: FiguresList): readonly string[] {
  return table(
    ['NAME', 'CPU', '', 'MEMORY', '', 'DATA', 'RESTARTS', 'REQUESTS', '5XX', 'P95'],
    projects.map((each) => [
      each.name,
      ...charted(each, 'cpuPercent'),
      ...charted(each, 'memoryBytes'),
      valueText(each, 'dataBytes'),
      restartsText(each),
      valueText(each, 'requests'),
      valueText(each, 'errors'),
      p95Text(each.p95),
    ]),
  )
}

function projectTables({ services, data, routes }: ProjectFigures): readonly (readonly string[])[] {
  return [
    table(
      ['SERVICE', 'HOST', 'CPU', '', 'MEMORY', '', 'LIMIT', 'RESTARTS'],
      services.map((each) => [
        each.name,
        each.node,
        ...charted(each, 'cpuPercent'),
        ...charted(each, 'memoryBytes'),
        each.memoryLimitBytes === null ? '-' : memoryText(each.memoryLimitBytes),
        restartsText(each),
      ]),
    ),
    table(
      ['DATA', 'HOST', 'SIZE', ''],
      data.map((each) => [each.name, each.node, ...charted(each, 'dataBytes')]),
    ),
    table(
      ['ROUTE', 'REQUESTS', '', '5XX', '', 'P95'],
      routes.map((each) => [
        listed(each.urls) || each.name,
        ...charted(each, 'requests'),
        ...charted(each, 'errors'),
        p95Text(each.p95),
      ]),
    ),
  ]
}

function table(headers: readonly string[], rows: readonly (readonly string[])[]): readonly string[] {
  return rows.length === 0 ? [] : renderTable(headers, rows, '')
}

/** Returns a metric's value and its sparkline. Only zero gets the lowest bar, so that even a single error is visible. */
function charted(figures: Figures, metric: Metric): readonly string[] {
  const points = figures.series[metric] ?? []
  const top = Math.max(metric === 'cpuPercent' ? CPU_SCALE_MIN : 1, ...points.map((point) => point ?? 0))
  const bars = points.map((point) =>
    point === null ? '·' : BARS[Math.ceil((point / top) * (BARS.length - 1))],
  )
  return [valueText(figures, metric), bars.join('')]
}

function valueText(figures: Figures, metric: Metric): string {
  const value = figures[metric]
  if (value === null) return '-'
  if (metric === 'cpuPercent') return `${value.toFixed(1)}%`
  if (metric === 'memoryBytes') return memoryText(value)
  return metric === 'dataBytes' ? sizeText(value) : String(value)
}

/** Formats memory in powers of two, as `docker stats` and `mem_limit` do. */
function memoryText(bytes: number): string {
  return bytes < 2 ** 30 ? `${(bytes / 2 ** 20).toFixed(1)} MiB` : `${(bytes / 2 ** 30).toFixed(2)} GiB`
}

function restartsText(figures: Figures): string {
  return valueText(figures, 'restarts') + (figures.memoryKills ? ` (${figures.memoryKills} OOM)` : '')
}
