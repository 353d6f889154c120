import { STATUS_CODES } from 'node:http'
import type { HttpResponse } from '../../../../runtime/http-request.ts'
import { readUpTo } from '../../../../runtime/read.ts'
import { authorize } from '../../../projects/images/registries/protocol.ts'
import { DOCKER_HUB, type ImageName } from '../../../projects/model/image-names.ts'
import type { RegistryLogin } from '../../../projects/model/version.ts'
import { quoted } from '../../entry.ts'
import { SourceError } from '../../errors.ts'
import type { OciOrigin } from '../../source.ts'
import type { FetchTask } from '../fetcher.ts'
import { isLoopback } from '../http/addresses.ts'
import type { OriginHttpClient } from '../http/client.ts'
import type { HttpDownload } from '../http/download.ts'
import { codeOfStatus, REDIRECTS_MAX, redirectOf } from '../http/request.ts'
import { secretLine } from '../http/secret.ts'

type Headers = Readonly<Record<string, string>>

const HUB_SERVER = 'registry-1.docker.io'
const TOKEN_BYTES_MAX = 64 * 1024

/** One repository of a registry, as the OCI distribution specification lets a client pull from it. */
export class OciRepository {
  readonly #client: OriginHttpClient
  readonly #path: string
  readonly #base: URL
  readonly #login: RegistryLogin | null
  readonly #secretName: string | null
  #authorization: Headers = {}

  /** @throws SourceError `SRC_REFUSED` for a secret that is no password */
  constructor(
    client: OriginHttpClient,
    { registry, path }: ImageName,
    { origin, secret }: FetchTask<OciOrigin>,
  ) {
    this.#client = client
    this.#path = path
    this.#base = new URL(`https://${registry === DOCKER_HUB ? HUB_SERVER : registry}/v2/${path}/`)
    if (origin.ca === null && isLoopback(this.#base.hostname)) this.#base.protocol = 'http:'
    this.#secretName = origin.secret
    this.#login = secret && {
      registry,
      username: origin.user ?? '',
      password: secretLine(secret, origin.secret),
    }
  }

  /**
   * Asks for a manifest or a blob, with a login or a token if the registry demands one.
   * @param path below the repository, such as `blobs/sha256:…`
   * @param name what errors call it
   * @throws SourceError unless the last status is 200
   */
  async request(method: 'GET' | 'HEAD', path: string, name: string, accept = '*/*'): Promise<HttpDownload> {
    const base = this.#base
    let url = new URL(path, base)
    let isAuthorized = false
    for (let redirects = 0; redirects <= REDIRECTS_MAX; redirects++) {
      // Registries send their clients on to a store of blobs, which must not get the login.
      const isRegistry = url.origin === base.origin
      const answer = await this.#client.request(
        url,
        { accept, ...(isRegistry && this.#authorization) },
        name,
        method,
      )
      if (answer.status === 200) return answer
      answer.discard()
      const challenge = answer.status === 401 && isRegistry && answer.headers['www-authenticate']
      if (challenge && !isAuthorized) {
        // A token may also have expired during the download of the layer before.
        await this.#authorize(challenge)
        isAuthorized = true
      } else url = redirectOf(answer, url) ?? this.#refuse(url, answer.status, quoted(name))
    }
    throw new SourceError('SRC_REFUSED', `"${base.host}" redirects more than ${REDIRECTS_MAX} times`)
  }

  async #authorize(text: string): Promise<void> {
    const base = this.#base
    const allowsPlain = ({ protocol, hostname }: URL): boolean =>
      protocol === 'http:' && base.protocol === 'http:' && isLoopback(hostname)
    let service = base
    const ask = async (url: string, headers: Headers): Promise<HttpResponse> => {
      service = new URL(url)
      const answer = await this.#client.request(service, headers, 'a token')
      const tooLarge = (): Error => new SourceError('SRC_REFUSED', `"${service.host}" answers with no token`)
      return { ...answer, text: String(await readUpTo(answer, TOKEN_BYTES_MAX, tooLarge)) }
    }
    const access = await authorize({ text, path: this.#path, login: this.#login, allowsPlain }, ask)
    if (access === null)
      throw new SourceError('SRC_REFUSED', `"${base.host}" names no token service with HTTPS`)
    if ('refusal' in access) this.#refuse(service, access.refusal.status, 'a token')
    this.#authorization = access.headers
  }

  #refuse({ host }: URL, status: number, what: string): never {
    const onLogin =
      this.#secretName === null
        ? 'if it needs a login, run `docker login` and add the source again, or give --user and --secret'
        : `check the secret "${this.#secretName}" and the user`
    const advice = { 401: onLogin, 403: onLogin, 404: 'check the repository and the tag' }[status]
    const answer = `"${host}" answers ${status} ${STATUS_CODES[status] ?? 'Unknown'} for ${what}`
    throw new SourceError(codeOfStatus(status), advice === undefined ? answer : `${answer}; ${advice}`)
  }
}
