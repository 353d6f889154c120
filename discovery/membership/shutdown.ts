/**
 * The field of a member's meta that says that its host shuts down. It is `busy` during the hand-over, and `done` afterwards. The next
 * run of the agent starts without it.
 */
export const SHUTDOWN_META = 'shutdown'
