import { checkPath, refuse } from '../../entry.ts'
import type { HttpOrigin } from '../../source.ts'
import { isWebPage, peek } from '../archive/format.ts'
import { unpack } from '../archive/unpack.ts'
import type { FetchResult, FetchTask } from '../fetcher.ts'
import { bodyOf } from './body.ts'
import { type HttpNetworkOptions, NETWORK, OriginHttpClient } from './client.ts'
import { isCalledArchive, lastNameOf, typeOf } from './naming.ts'
import { parseUrl, requestFile } from './request.ts'
import { stampOf } from './stamp.ts'

/** The `Fetcher` of a file or an archive at a URL. */
export async function fetchHttp(
  task: FetchTask<HttpOrigin>,
  network: HttpNetworkOptions = NETWORK,
): Promise<FetchResult | null> {
  const { origin, tree, bytesMax } = task
  const given = parseUrl(origin.url, 'the address of the source')
  const name = lastNameOf(given) || 'index.html'
  using client = new OriginHttpClient(origin.ca, task.signal, network)
  const found = await requestFile(client, task, given, name)
  if (found === null) return null
  const { url, download } = found
  const { headers } = download
  const stamp = stampOf(url, headers)
  const isAuto = origin.unpack === 'auto'
  const isArchive = isAuto
    ? origin.path !== null || isCalledArchive([given, url], headers)
    : origin.unpack === 'yes'
  const body = bodyOf(download, { name, isKept: !isArchive, sha256: origin.sha256 })
  if (isArchive) {
    await unpack(body, { ...task, name, path: origin.path, signal: client.signal })
    return { stamp }
  }
  checkPath(name)
  if (Number(headers['content-length']) > bytesMax)
    refuse(name, `is larger than ${bytesMax / 2 ** 20} MiB; the setting files.size_max_mb allows more`)
  const { head, content } = await peek(body)
  // Login and error pages often come with the status 200, and must not take the place of the file.
  if (isAuto && typeOf(headers) === 'text/html' && isWebPage(head) && !/\.html?$/i.test(lastNameOf(given)))
    refuse(
      name,
      'is a web page, perhaps a login or an error; check the URL, add --git if it is that of a repository, or keep the page with --no-unpack',
    )
  await tree.file({ path: name, isExecutable: false }, content)
  return { stamp }
}
