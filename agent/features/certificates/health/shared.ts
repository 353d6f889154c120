// What the command and the agent both know about a check. The command loads no schema.

/** Names in one trial. Each costs the staging CA an order. */
export const TRIALS_MAX = 8
/** A TXT record may take two and a half minutes to show, and a trial writes two in a row. */
export const TRIAL_MS = 360_000
/** The result for a chain that leads to no trusted root. */
export const UNTRUSTED = 'no trusted root signs its chain'
