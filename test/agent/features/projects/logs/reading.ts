import { once } from 'node:events'
import { get, type IncomingMessage } from 'node:http'
import { LineSplitter } from '../../../../../providers/docker/engine/events.ts'
import type { LoggingCluster } from './hosts.ts'

export async function open(
  { address }: LoggingCluster,
  query: string,
  project = 'shop',
): Promise<IncomingMessage> {
  const request = get(`http://${address}/api/v1/projects/${project}/logs?${query}`, { agent: false })
  const [response] = await once(
    request.on('error', () => {}),
    'response',
  )
  return response.on('error', () => {})
}

/** Collects "NODE TEXT" for each line, and "NODE! PROBLEM". */
export function collect(response: IncomingMessage): string[] {
  const lines: string[] = []
  const splitter = new LineSplitter()
  response.on('data', (chunk) => {
    for (const { node, text, problem } of splitter.push(chunk).map((line) => JSON.parse(line)))
      lines.push(text === undefined ? `${node}! ${problem}` : `${node} ${text}`)
  })
  return lines
}

export async function past(cluster: LoggingCluster, query = ''): Promise<readonly string[]> {
  const response = await open(cluster, query)
  const lines = collect(response)
  await once(response, 'end')
  return lines
}
