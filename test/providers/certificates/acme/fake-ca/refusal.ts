/** What the fake answers with a problem document. */
export class Refusal extends Error {
  readonly status: number
  readonly type: string
  readonly retryAfterS: number | undefined

  constructor(status: number, type: string, detail: string, retryAfterS?: number) {
    super(detail)
    this.status = status
    this.type = type
    this.retryAfterS = retryAfterS
  }

  get problem(): object {
    return { type: `urn:ietf:params:acme:error:${this.type}`, detail: this.message, status: this.status }
  }
}

/** A refusal that no correct client ever gets, whatever was lost on the way. */
export class Violation extends Refusal {}

export function demand(condition: unknown, what: string, type = 'malformed'): asserts condition {
  if (!condition) throw new Violation(400, type, what)
}
