/** The screens in groups. The first of a group gives it its name. The URL of a screen is its name in small letters. */
export const TAB_GROUPS: readonly (readonly [string, ...string[]])[] = [
  ['Overview', 'Timeline'],
  ['Projects', 'Files'],
  ['Services', 'DNS', 'Certificates'],
  ['Hosts'],
  ['Keys', 'Locks'],
  ['Settings', 'Tokens'],
]
