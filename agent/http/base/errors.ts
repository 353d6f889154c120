import { CodedError } from '../../../runtime/errors.ts'

/** Stable codes of the errors that the HTTP interface itself raises. A code is never reused for another meaning. */
type HttpErrorCode =
  | 'HTTP_BAD_REQUEST'
  | 'HTTP_ACL_DISABLED'
  | 'HTTP_FORBIDDEN'
  | 'HTTP_UNKNOWN_HOST'
  | 'HTTP_NO_KEYS'
  | 'HTTP_NOT_FOUND'
  | 'HTTP_METHOD_NOT_ALLOWED'
  | 'HTTP_TOO_LARGE'
  | 'HTTP_TOO_MANY_WAITING'
  | 'HTTP_RATE_LIMITED'
  | 'HTTP_STORE_FULL'
  | 'HTTP_REFUSED'
  | 'HTTP_INTERNAL'
  | 'HTTP_UNAVAILABLE'

/** A refusal, with the status and the text that the client gets. A feature may use codes of its own. */
export class HttpError<Code extends string = HttpErrorCode> extends CodedError<Code> {
  override name = 'HttpError'
  readonly statusCode: number

  constructor(code: NoInfer<Code>, statusCode: number, message: string, remedy?: string) {
    super(code, message, { remedy })
    this.statusCode = statusCode
  }
}

/** 400 with Consul's text for a request body that is not JSON or has the wrong shape. */
export class RequestDecodeError extends HttpError {
  /** What is wrong with the body, for callers that word the message differently. */
  readonly reason: string

  constructor(reason: string) {
    super('HTTP_BAD_REQUEST', 400, `Request decode failed: ${reason}`)
    this.reason = reason
  }
}

/** 400 with this text. */
export function badRequest(message: string): HttpError {
  return new HttpError('HTTP_BAD_REQUEST', 400, message)
}

/** 404 with this text. */
export function notFound(message: string, remedy?: string): HttpError {
  return new HttpError('HTTP_NOT_FOUND', 404, message, remedy)
}

/** 500 with this text. Consul also answers so to an invalid write. */
export function refused(message: string): HttpError {
  return new HttpError('HTTP_REFUSED', 500, message)
}

/** The client closed its connection while its request waited, so nobody is left to answer. */
export class ClientGoneError extends Error {
  readonly code = 'HTTP_CLIENT_GONE'

  constructor() {
    super('the client closed the connection')
    this.name = 'ClientGoneError'
  }
}
