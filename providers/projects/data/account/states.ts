/** What a place can hold, in the order of a listing. docs/reference/projects/data.md explains each state. */
export const PLACE_STATES = [
  'live',
  'standby',
  'replaced',
  'unsent',
  'incoming',
  'unused',
  'other',
  'trash',
] as const
