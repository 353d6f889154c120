/** The first argument, which makes the executable the helper for backups. The name of a task and its arguments in JSON follow. */
export const BACKUPS_ARGUMENT = '__backups'
