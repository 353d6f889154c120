/** What a CA offers (RFC 8555, section 7.1.1). */
export interface AcmeDirectory {
  readonly newNonce: string
  readonly newAccount: string
  readonly newOrder: string
  /** Null if the CA gives no renewal information. */
  readonly renewalInfo: string | null
  readonly termsOfService: string | null
  readonly externalAccountRequired: boolean
  /** The names of the profiles that an order may ask for. */
  readonly profiles: readonly string[]
}

/** What signs a request: the URL of an account, and its private key in PEM. */
export interface AcmeAccount {
  readonly url: string
  readonly key: string
}

/** What the CA knows about an account. */
export interface AccountState {
  readonly url: string
  readonly status: 'valid' | 'deactivated' | 'revoked'
}

/** What ties a new account to a customer of the CA (section 7.3.4). */
export interface ExternalAccount {
  readonly keyId: string
  /** As the CA hands it out: base64url, or base64. */
  readonly hmacKey: string
}

/** What to order. */
export interface OrderRequest {
  /** Host names in lower case and ASCII, perhaps with `*.` in front, and IP addresses. */
  readonly names: readonly string[]
  readonly profile?: string | null
  /** The chain in PEM that this order renews. It counts only at a CA with renewal information. */
  readonly replaces?: string | null
}

/** An order (section 7.1.3). Times are milliseconds since the epoch. */
export interface Order {
  readonly url: string
  readonly status: 'pending' | 'ready' | 'processing' | 'valid' | 'invalid'
  /** In lower case and sorted. */
  readonly names: readonly string[]
  readonly expiresAt: number | null
  readonly authorizationUrls: readonly string[]
  readonly finalizeUrl: string
  /** Never null in a valid order. */
  readonly certificateUrl: string | null
  readonly problem: AcmeProblem | null
  /** When the CA wants to be asked again; null if it did not say. */
  readonly retryAfterMs: number | null
}

/** The CA's wish for proof of one name (section 7.1.4). */
export interface Authorization {
  readonly url: string
  readonly status: 'pending' | 'valid' | 'invalid' | 'deactivated' | 'expired' | 'revoked'
  /** Without `*.`, also for a wildcard. */
  readonly name: string
  readonly isWildcard: boolean
  /** Only those of the types that this client knows. */
  readonly challenges: readonly AcmeChallenge[]
  /** Why a challenge of any type failed. */
  readonly problem: AcmeProblem | null
  readonly retryAfterMs: number | null
}

/** One way to give that proof (section 8). */
export interface AcmeChallenge {
  readonly type: 'http-01' | 'dns-01'
  readonly url: string
  /** Let's Encrypt shows `pending` also while it validates. */
  readonly status: 'pending' | 'processing' | 'valid' | 'invalid'
  /** Only letters, digits, `-` and `_`, so it is safe in a path and in a rule. */
  readonly token: string
}

/** When the CA wants a certificate renewed (RFC 9773). Times are milliseconds since the epoch, and may have passed. */
export interface RenewalInfo {
  readonly start: number
  /** After `start`. */
  readonly end: number
  readonly explanationUrl: string | null
  /** When to ask again: between a minute and a day, and six hours if the CA did not say. */
  readonly retryAfterMs: number
}

/** What went wrong in the CA's words (section 6.7). Each text is one bounded line. */
export interface AcmeProblem {
  /** Without `urn:ietf:params:acme:error:`, such as `rateLimited`. */
  readonly type: string
  readonly detail: string
  /** The name that a subproblem is about. */
  readonly name: string | null
  readonly subproblems: readonly AcmeProblem[]
}
